//! Validation of the downward API: the fields and resources of a pod that variables and files may show.

use balsa_machinery::names;

use crate::kinds::cursor::Cursor;

pub(super) const ENV_FIELDS: &[&str] = &[
    "metadata.name",
    "metadata.namespace",
    "metadata.uid",
    "spec.nodeName",
    "spec.serviceAccountName",
    "status.hostIP",
    "status.hostIPs",
    "status.podIP",
    "status.podIPs",
];
pub(super) const FILE_FIELDS: &[&str] =
    &["metadata.annotations", "metadata.labels", "metadata.name", "metadata.namespace", "metadata.uid"];
/// Stock knows these, and shows them nowhere.
const OTHER_FIELDS: &[&str] = &["spec.restartPolicy", "spec.schedulerName", "status.phase"];
const RESOURCES: &[&str] = &[
    "limits.cpu",
    "limits.ephemeral-storage",
    "limits.memory",
    "requests.cpu",
    "requests.ephemeral-storage",
    "requests.memory",
];
const BYTE_DIVISORS: &str = "1, 1k, 1M, 1G, 1T, 1P, 1E, 1Ki, 1Mi, 1Gi, 1Ti, 1Pi, 1Ei";

pub(super) fn field(reference: Cursor, allowed: &[&str]) {
    let path = reference.at("fieldPath");
    if !path.required() {
        return;
    }
    let unknown = |why: &str, what: &str| path.invalid(format!("error converting fieldPath: {why}: {what}"));
    let (version, name) = (reference.text_of("apiVersion"), path.text());
    if version != "v1" {
        return unknown("unsupported pod version", version);
    }
    match name.strip_suffix("']").and_then(|rest| rest.split_once("['")) {
        Some(("metadata.labels", key)) => reference.name_as(key, names::qualified),
        Some(("metadata.annotations", key)) => reference.name_as(&key.to_lowercase(), names::qualified),
        Some(_) => unknown("field label does not support subscript", name),
        None if name == "spec.host" => path.holding(&"spec.nodeName".into()).one_of(allowed),
        None if [ENV_FIELDS, FILE_FIELDS, OTHER_FIELDS].iter().any(|known| known.contains(&name)) => {
            path.one_of(allowed)
        }
        None => unknown("field label not supported", name),
    }
}

pub(super) fn resource(reference: Cursor) {
    let resource = reference.at("resource");
    if resource.required() && divisors_of(resource.text()).is_none() {
        resource.one_of(RESOURCES);
    }
    divisor(reference);
}

/// A file belongs to no container, so it must name one.
pub(super) fn resource_of_file(reference: Cursor) {
    if reference.at("containerName").required() { resource(reference) } else { divisor(reference) }
}

/// Returns the divisors that a resource takes, and what errors call the resource.
fn divisors_of(resource: &str) -> Option<(&'static str, &'static str)> {
    match resource.strip_prefix("limits.").or(resource.strip_prefix("requests."))? {
        "cpu" => Some(("1m and 1", "cpu")),
        "memory" => Some((BYTE_DIVISORS, "memory")),
        "ephemeral-storage" => Some((BYTE_DIVISORS, "local ephemeral storage")),
        name => name.starts_with("hugepages-").then_some((BYTE_DIVISORS, "hugepages")),
    }
}

fn divisor(reference: Cursor) {
    let (resource, divisor) = (reference.text_of("resource"), reference.at("divisor"));
    let Some((divisors, word)) = divisors_of(resource) else { return };
    let given = divisor.quantity().filter(|given| !given.is_zero()).map(|given| given.to_string());
    if given.is_some_and(|given| !divisors.split([',', ' ']).any(|known| known == given)) {
        divisor.invalid_as(
            resource,
            format!("only divisor's values {divisors} are supported with the {word} resource"),
        );
    }
}
