//! Marks a CustomResourceDefinition as being deleted.

use jiff::Timestamp;
use serde_json::{Value, json};

use crate::meta;
use crate::walk::{child, items, set, text};

/// Holds a definition until its objects are gone.
pub const FINALIZER: &str = "customresourcecleanup.apiextensions.k8s.io";

/// A stage of the deletion, as the condition `Terminating` tells it: status, reason, message.
pub type Stage = (&'static str, &'static str, &'static str);

const PENDING: Stage = (
    "True",
    "InstanceDeletionPending",
    "CustomResourceDefinition marked for deletion; CustomResource deletion will begin soon",
);

/// What the first delete request does to a definition.
pub fn mark_terminating(definition: &mut Value, now: Timestamp) {
    let mut finalizers = items(definition, "/metadata/finalizers").to_vec();
    if !finalizers.iter().any(|finalizer| finalizer == FINALIZER) {
        finalizers.push(FINALIZER.into());
        set(child(definition, "metadata"), "finalizers", finalizers);
    }
    tell(definition, PENDING, now);
}

pub fn tell(definition: &mut Value, (status, reason, message): Stage, now: Timestamp) {
    let mut conditions = items(definition, "/status/conditions").to_vec();
    let at = conditions.iter().position(|condition| text(condition, "/type") == "Terminating");
    let before = at.map(|at| conditions.remove(at));
    let since = before
        .filter(|before| text(before, "/status") == status)
        .and_then(|before| before.get("lastTransitionTime").cloned())
        .unwrap_or_else(|| meta::format_time(now).into());
    conditions.push(json!({
        "type": "Terminating", "status": status, "reason": reason, "message": message, "lastTransitionTime": since,
    }));
    set(child(definition, "status"), "conditions", conditions);
}
