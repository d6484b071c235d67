//! Which requests a policy, a binding or a webhook is for: `matchConstraints`, `matchResources`.

use balsa_kinds::kinds::selector::selects;
use balsa_kinds::walk::{items, text};
use serde_json::Value;

use super::request::Request;

/// The version in which `constraints`, a `MatchResources`, apply to the request: 0 as the client sent it, else its position in
/// `request.others`, from 1. Constraints that are absent match everything. An exclusion holds for all equivalent versions.
pub fn version_for(constraints: &Value, request: &Request<'_>) -> Result<Option<usize>, String> {
    let others = if text(constraints, "/matchPolicy") == "Exact" { &[] } else { request.others };
    let find = |rules: &[Value]| {
        let other = |rule| others.iter().position(|form| rule_matches(rule, form)).map(|at| at + 1);
        let sent = rules.iter().any(|rule| rule_matches(rule, request)).then_some(0);
        sent.or_else(|| rules.iter().find_map(other))
    };
    let version = match items(constraints, "/resourceRules") {
        [] => Some(0),
        rules => find(rules),
    };
    let applies = version.is_some()
        && find(items(constraints, "/excludeResourceRules")).is_none()
        && has_labels(&constraints["objectSelector"], request)
        && in_namespace(&constraints["namespaceSelector"], request)?;
    Ok(version.filter(|_| applies))
}

fn is_open(selector: &Value) -> bool {
    let is_empty = |name: &str| match &selector[name] {
        Value::Object(labels) => labels.is_empty(),
        Value::Array(requirements) => requirements.is_empty(),
        _ => true,
    };
    is_empty("matchLabels") && is_empty("matchExpressions")
}

/// The selector looks at the namespace of the object, or at the object if it is a namespace.
fn in_namespace(selector: &Value, request: &Request<'_>) -> Result<bool, String> {
    let is_namespace = request.is_namespace();
    if is_open(selector) || (request.namespace.is_empty() && !is_namespace) {
        return Ok(true);
    }
    let written =
        is_namespace && request.subresource.is_empty() && matches!(request.operation, "CREATE" | "UPDATE");
    let namespace = if written { request.object } else { request.namespace_object };
    let missing = || format!("namespaces \"{}\" not found", request.namespace);
    Ok(selects(selector, namespace.ok_or_else(missing)?.pointer("/metadata/labels")))
}

/// The new or the old object has the labels.
fn has_labels(selector: &Value, request: &Request<'_>) -> bool {
    // The options of a connection cannot have labels, so they do not even match `DoesNotExist`.
    let objects =
        [request.object, request.old_object].into_iter().flatten().filter(|_| request.operation != "CONNECT");
    is_open(selector)
        || objects.map(|object| object.pointer("/metadata/labels")).any(|labels| selects(selector, labels))
}

/// One `NamedRuleWithOperations`.
fn rule_matches(rule: &Value, request: &Request<'_>) -> bool {
    let words = |name: &str| rule[name].as_array().into_iter().flatten().filter_map(Value::as_str);
    let has = |name: &str, wanted: &str| words(name).any(|word| word == "*" || word == wanted);
    let is_namespace = request.is_namespace();
    let in_scope = match text(rule, "/scope") {
        "Namespaced" => !is_namespace && !request.namespace.is_empty(),
        "Cluster" => is_namespace || request.namespace.is_empty(),
        _ => true,
    };
    let is_resource = words("resources").any(|word| {
        let (resource, subresource) = word.split_once('/').unwrap_or((word, ""));
        let same = |word: &str, own: &str| word == "*" || word == own;
        same(resource, request.form.resource) && same(subresource, request.subresource)
    });
    let names = rule["resourceNames"].as_array().filter(|names| !names.is_empty());
    in_scope
        && is_resource
        && has("operations", request.operation)
        && has("apiGroups", request.form.group)
        && has("apiVersions", request.form.version)
        && names.is_none_or(|names| names.iter().any(|name| name == request.name))
}
