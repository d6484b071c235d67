//! The names of the chaos API on which admission, the controller and clients must agree.

pub const GROUP: &str = "chaos.balsa.local";
/// A namespace allows experiments if this label is `true`.
pub const ALLOW_LABEL: &str = "chaos.balsa.local/allow";
/// Admission writes the user whose rights it checked into this annotation.
pub const AUTHOR: &str = "chaos.balsa.local/author";
/// This annotation of a pod names the last fault that was aimed at it.
pub const LAST_FAULT: &str = "chaos.balsa.local/last-fault";

/// Splits `statefulset/db` or `sts/db` into a resource of the group `apps`, and a name.
pub fn workload(written: &str) -> Option<(&'static str, &str)> {
    let (kind, name) = written.split_once('/').filter(|(_, name)| !name.is_empty())?;
    let resource = match kind.to_ascii_lowercase().trim_end_matches(".apps") {
        "deploy" | "deployment" | "deployments" => "deployments",
        "sts" | "statefulset" | "statefulsets" => "statefulsets",
        "ds" | "daemonset" | "daemonsets" => "daemonsets",
        "rs" | "replicaset" | "replicasets" => "replicasets",
        _ => return None,
    };
    Some((resource, name))
}
