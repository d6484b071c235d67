//! Names of compute and quota resources, and which amounts they take.

use balsa_machinery::names::{self, complain_if};

use super::cursor::Cursor;

const COMPUTE: &[&str] = &["cpu", "memory", "ephemeral-storage"];
const COUNTED: &[&str] = &[
    "pods",
    "resourcequotas",
    "services",
    "replicationcontrollers",
    "secrets",
    "configmaps",
    "persistentvolumeclaims",
    "services.nodeports",
    "services.loadbalancers",
];

pub(super) fn any(name: &str) -> Vec<String> {
    let found = names::qualified(name);
    if !found.is_empty() {
        return found;
    }
    let is_known = name.contains('/') || name == "storage" || is_standard_for_quota(name);
    complain_if(!is_known, "must be a standard resource type or fully qualified")
}

pub(super) fn of_container(name: &str) -> Vec<String> {
    let own = if name.contains('/') {
        complain_if(!is_native(name) && !is_extended(name), "doesn't follow extended resource name standard")
    } else {
        let is_known = COMPUTE.contains(&name) || name.starts_with("hugepages-");
        complain_if(!is_known, "must be a standard resource for containers")
    };
    [any(name), own].concat()
}

pub(super) fn of_quota(name: &str) -> Vec<String> {
    let is_known = name.contains('/') || is_standard_for_quota(name);
    [any(name), complain_if(!is_known, "must be a standard resource for quota")].concat()
}

pub(super) fn is_standard_for_quota(name: &str) -> bool {
    let requested = name.strip_prefix("requests.").unwrap_or(name);
    COMPUTE.contains(&name.strip_prefix("limits.").unwrap_or(requested))
        || requested.starts_with("hugepages-")
        || name == "requests.storage"
        || COUNTED.contains(&name)
}

/// A resource of a vendor, such as `example.com/gpu`.
pub(super) fn is_extended(name: &str) -> bool {
    !is_native(name)
        && !name.starts_with("requests.")
        && names::qualified(&format!("requests.{name}")).is_empty()
}

/// Whether a request may be lower than its limit.
pub(super) fn may_overcommit(name: &str) -> bool {
    is_native(name) && !name.starts_with("hugepages-")
}

/// No amount is negative, and objects and devices come in whole numbers.
pub(super) fn amount(name: &str, amount: Cursor) {
    amount.not_negative();
    let is_counted = COUNTED.contains(&name) || is_extended(name);
    if is_counted && amount.quantity().is_some_and(|amount| amount.as_f64().fract() != 0.0) {
        amount.invalid("must be an integer");
    }
}

pub(super) fn is_native(name: &str) -> bool {
    !name.contains('/') || name.contains("kubernetes.io/")
}
