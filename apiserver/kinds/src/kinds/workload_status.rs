//! Validation of the status of Deployments, ReplicaSets, ReplicationControllers, StatefulSets and DaemonSets.

use serde_json::Value;

use super::cursor::{Cursor, judge_change};
use crate::check::Errors;

/// Every number directly in these statuses is a count.
pub(super) fn validate(new: &Value, old: &Value) -> Errors {
    judge_change(new, old, |workload, old| {
        let status = workload.at("status");
        for (name, _) in status.entries().filter(|(_, member)| member.value.is_number()) {
            status.at(name).not_negative();
        }
        subsets(status, workload.text_of("kind"));
        let collisions = status.at("collisionCount");
        if collisions.value.as_i64() < old["status"]["collisionCount"].as_i64() {
            collisions.invalid_as(collisions.int(), "cannot be decremented");
        }
    })
}

/// Checks the counts of subsets of `replicas`.
fn subsets(status: Cursor, kind: &str) {
    let own: &[&str] = match kind {
        "DaemonSet" => return,
        "Deployment" => &["updatedReplicas"],
        "StatefulSet" => &["updatedReplicas", "currentReplicas"],
        _ => &["fullyLabeledReplicas"],
    };
    for subset in own.iter().chain(&["readyReplicas", "availableReplicas"]).map(|name| status.at(name)) {
        if subset.int() > status.at("replicas").int() {
            subset.invalid_as(subset.int(), "cannot be greater than status.replicas");
        }
    }
    let available = status.at("availableReplicas");
    if available.int() > status.at("readyReplicas").int() {
        let ready = if kind == "StatefulSet" { "status.readyReplicas" } else { "readyReplicas" };
        available.invalid_as(available.int(), format!("cannot be greater than {ready}"));
    }
}
