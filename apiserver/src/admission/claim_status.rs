//! The rights that parts of a ResourceClaim's status take besides `resourceclaims/status`.
//!
//! | part | subresource | verb | scope |
//! |---|---|---|---|
//! | `allocation`, `reservedFor` | `binding` | `update` or `patch` | the cluster |
//! | `devices` | `driver` | the same behind `arbitrary-node:` or `associated-node:` | the driver's name, in the namespace |
//!
//! Source: the feature gate DRAResourceClaimGranularStatusAuthorization of Kubernetes 1.36.

use std::collections::BTreeSet;

use balsa_kinds::kinds::Kind;
use balsa_kinds::walk::{items, text};
use balsa_schema::canonicalize;
use balsa_schema::error::{ApiError, FieldError};
use serde_json::Value;

use crate::authz::Authorizer;
use crate::request::{RequestInfo, User};

/// The extra of a token that is bound to a pod or a node.
const NODE_NAME: &str = "authentication.kubernetes.io/node-name";

/// One error for each right that the user lacks. `new` is valid, which bounds the number of drivers.
pub(crate) async fn missing_rights(
    authorizer: &Authorizer,
    user: &User,
    request: &RequestInfo,
    kind: &Kind,
    claims: [&Value; 2],
) -> Result<Vec<FieldError>, ApiError> {
    // Defaults and zeros are no change by the user.
    let [new, old] = claims.map(|claim| {
        let mut claim = claim.clone();
        kind.default(&mut claim);
        canonicalize(kind, &mut claim);
        claim["status"].take()
    });
    let mut errors = Vec::new();
    if new["allocation"] != old["allocation"] || items(&new, "/reservedFor") != items(&old, "/reservedFor") {
        let (namespace, name) = (String::new(), String::new());
        let binding = RequestInfo { subresource: "binding".to_owned(), namespace, name, ..request.clone() };
        if let Some(why) = denial(authorizer, user, &[binding]).await? {
            let detail = format!(
                "changing status.allocation or status.reservedFor requires resource=\"resourceclaims/binding\", \
                 verb=\"{}\" permission: {why}",
                request.verb
            );
            errors.push(FieldError::forbidden("status.allocation", detail));
        }
    }
    let verbs = driver_verbs(user, &request.verb, &new["allocation"]);
    for driver in changed_drivers(&new, &old) {
        let right = |verb: &String| RequestInfo {
            verb: verb.clone(),
            subresource: "driver".to_owned(),
            name: driver.to_owned(),
            ..request.clone()
        };
        let rights: Vec<RequestInfo> = verbs.iter().map(right).collect();
        if let Some(why) = denial(authorizer, user, &rights).await? {
            let detail = format!(
                "changing status.devices requires resource=\"resourceclaims/driver\", verb=\"[{}]\" permission: {why}",
                verbs.join(" ")
            );
            errors.push(FieldError::forbidden("status.devices", detail));
        }
    }
    Ok(errors)
}

/// The first denial, unless the user has one of the rights. An authorizer that cannot decide is an error.
async fn denial(
    authorizer: &Authorizer,
    user: &User,
    rights: &[RequestInfo],
) -> Result<Option<ApiError>, ApiError> {
    let mut first = None;
    for right in rights {
        match authorizer.require(user, right).await {
            Ok(()) => return Ok(None),
            Err(denied) if denied.code() == 403 => first = first.or(Some(denied)),
            Err(error) => return Err(error),
        }
    }
    Ok(first)
}

/// The drivers with a report that is added, changed or removed. Deallocation drops all reports and needs no such right.
fn changed_drivers<'v>(new: &'v Value, old: &'v Value) -> BTreeSet<&'v str> {
    if new["allocation"].is_null() {
        return BTreeSet::new();
    }
    let (new, old) = (items(new, "/devices"), items(old, "/devices"));
    let added = new.iter().filter(|report| !old.contains(report));
    let removed = old.iter().filter(|report| !new.contains(report));
    added.chain(removed).map(|report| text(report, "/driver")).collect()
}

/// `associated-node` is for a service account whose token is bound to the one node that has the devices.
fn driver_verbs(user: &User, verb: &str, allocation: &Value) -> Vec<String> {
    let is_associated = match user.extra.get(NODE_NAME).map(Vec::as_slice) {
        Some([node]) => {
            user.name.starts_with("system:serviceaccount:") && node_of(allocation) == Some(node.as_str())
        }
        _ => false,
    };
    let associated = is_associated.then(|| format!("associated-node:{verb}"));
    associated.into_iter().chain([format!("arbitrary-node:{verb}")]).collect()
}

fn node_of(allocation: &Value) -> Option<&str> {
    let [term] = items(allocation, "/nodeSelector/nodeSelectorTerms") else { return None };
    let ([], [field]) = (items(term, "/matchExpressions"), items(term, "/matchFields")) else { return None };
    let [node] = items(field, "/values") else { return None };
    node.as_str().filter(|_| field["key"] == "metadata.name" && field["operator"] == "In")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_an_account_on_the_allocated_node_is_associated() {
        let field = json!({"key": "metadata.name", "operator": "In", "values": ["n1"]});
        let on_n1 = json!({"nodeSelector": {"nodeSelectorTerms": [{"matchFields": [field]}]}});
        for (name, node, allocation, expected) in [
            ("system:serviceaccount:a:b", "n1", &on_n1, "associated-node:patch arbitrary-node:patch"),
            ("system:serviceaccount:a:b", "n2", &on_n1, "arbitrary-node:patch"),
            ("system:serviceaccount:a:b", "n1", &json!({}), "arbitrary-node:patch"),
            ("ann", "n1", &on_n1, "arbitrary-node:patch"),
        ] {
            let extra = [(NODE_NAME.to_owned(), vec![node.to_owned()])].into();
            let user = User { name: name.to_owned(), extra, ..User::default() };
            assert_eq!(driver_verbs(&user, "patch", allocation).join(" "), expected, "{name} {node}");
        }
    }
}
