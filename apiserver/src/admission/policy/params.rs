//! The objects that a binding gives to its policy as parameters.

use balsa_kinds::kinds::selector::selects;
use balsa_kinds::policy::Policy;
use serde_json::Value;

use super::text;
use crate::admission::request::Request;

/// Looks objects up by the kind that policies name.
pub trait Params {
    /// Whether objects of the kind are in namespaces; None if there is no such kind.
    fn is_namespaced(&self, api_version: &str, kind: &str) -> Option<bool>;
    /// All objects of a kind, in one namespace or, if it is empty, in the cluster. They are in their stored version.
    /// An error if one of them cannot be read.
    fn list(&self, api_version: &str, kind: &str, namespace: &str) -> Result<Vec<Value>, String>;
}

/// The parameters to judge with, one after another; a policy without any is judged once with null.
pub fn choose(
    policy: &Policy,
    reference: &Value,
    request: &Request<'_>,
    params: &dyn Params,
) -> Result<Vec<Value>, String> {
    let Some((api_version, kind)) = policy.param_kind.as_ref().filter(|_| reference.is_object()) else {
        return Ok(vec![Value::Null]);
    };
    let unknown =
        || format!("paramKind kind `&ParamKind{{APIVersion:{api_version},Kind:{kind},}}` not known");
    let is_namespaced = params.is_namespaced(api_version, kind).ok_or_else(unknown)?;
    let (name, own) = (text(reference, "/name"), text(reference, "/namespace"));
    let namespace = match (is_namespaced, own) {
        (true, "") if request.namespace.is_empty() => {
            return Err(
                "cannot use namespaced paramRef in policy binding that matches cluster-scoped resources"
                    .into(),
            );
        }
        (true, "") => request.namespace,
        (true, own) => own,
        (false, "") => "",
        (false, _) => {
            return Err("paramRef.namespace must not be provided for a cluster-scoped `paramKind`".into());
        }
    };
    let mut found = params.list(api_version, kind, namespace)?;
    match (name, &reference["selector"]) {
        ("", Value::Null) => return Err("one of name or selector must be provided".into()),
        ("", selector) => found.retain(|param| selects(selector, param.pointer("/metadata/labels"))),
        (name, Value::Null) => found.retain(|param| text(param, "/metadata/name") == name),
        _ => return Err("paramRef.name and paramRef.selector are mutually exclusive".into()),
    }
    if found.is_empty() && text(reference, "/parameterNotFoundAction") == "Deny" {
        return Err("no params found for policy binding with `Deny` parameterNotFoundAction".into());
    }
    Ok(found)
}
