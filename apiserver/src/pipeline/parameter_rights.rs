//! Naming the parameters of an admission policy takes the right to read them.
//!
//! A policy can copy its parameters into a message or a mutation, and the server reads them with its own rights.
//! Source: k8s.io/kubernetes `pkg/registry/admissionregistration` (behaviour).

use balsa_schema::error::{ApiError, FieldError};
use serde_json::Value;

use super::{Api, Target};
use crate::request::{GROUP_MASTERS, RequestInfo, User};

const GROUP: &str = "admissionregistration.k8s.io";

/// Checks creates and updates of policies and bindings, and passes all others. `old` is the stored object.
pub(super) async fn check(
    api: &Api,
    target: &Target,
    user: &User,
    new: &Value,
    old: Option<&Value>,
) -> Result<(), ApiError> {
    if target.kind.group != GROUP || user.in_group(GROUP_MASTERS) {
        return Ok(());
    }
    let spec = &new["spec"];
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let (field, read) = if spec["paramKind"].is_object()
        && old.is_none_or(|old| old["spec"]["paramKind"] != spec["paramKind"])
    {
        (
            "spec.paramKind",
            RequestInfo { name: "*".into(), namespace: "*".into(), ..read_of(api, &spec["paramKind"]) },
        )
    } else if spec["paramRef"].is_object() {
        // Every update of a binding is checked: it may also widen the requests that meet the parameters.
        let policy = policy_of(api, target, &text(&spec["policyName"])).await?;
        let (name, namespace) = (text(&spec["paramRef"]["name"]), text(&spec["paramRef"]["namespace"]));
        let verb = if name.is_empty() { "list" } else { "get" }.to_owned();
        ("spec.paramRef", RequestInfo { verb, name, namespace, ..read_of(api, &policy["spec"]["paramKind"]) })
    } else {
        return Ok(());
    };
    if api.authorizer.authorize(user, &read).await.allowed {
        return Ok(());
    }
    let why = format!(
        "user {:?} must have {:?} permission on the parameters (resource {:?} in API group {:?})",
        user.name, read.verb, read.resource, read.api_group
    );
    Err(ApiError::invalid(&target.group_kind(), &target.name, vec![FieldError::forbidden(field, why)]))
}

/// A `get` of the kind that `param_kind` names. Whatever is not known becomes `*`, because it may be defined later.
fn read_of(api: &Api, param_kind: &Value) -> RequestInfo {
    let api_version = param_kind["apiVersion"].as_str().unwrap_or("*/*");
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    let registry = api.registry.load();
    let kind = registry.kinds.lookup_kind(group, version, param_kind["kind"].as_str().unwrap_or_default());
    RequestInfo {
        is_resource_request: true,
        verb: "get".to_owned(),
        api_group: group.to_owned(),
        api_version: version.to_owned(),
        resource: kind.map_or_else(|| "*".to_owned(), |kind| kind.plural.to_string()),
        ..RequestInfo::default()
    }
}

/// The policy of a binding, or null if it does not exist.
async fn policy_of(api: &Api, binding: &Target, name: &str) -> Result<Value, ApiError> {
    let plural = binding.kind.plural.replace("policybindings", "policies");
    let Some(kind) = api.registry.load().kinds.lookup_resource(GROUP, &plural).cloned() else {
        return Ok(Value::Null);
    };
    let policy = Target { kind, namespace: String::new(), name: name.to_owned(), subresource: String::new() };
    Ok(api.find_object(&policy).await?.map(|policy| policy.value()).unwrap_or_default())
}
