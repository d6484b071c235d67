//! PodTopologyLabels: a pod on a node says in its labels which zone and region that is.

use balsa_kinds::walk::{child, set, text};
use balsa_schema::error::ApiError;
use serde_json::Value;

use super::{AdmissionContext, Operation};

const LABELS: &[&str] = &["topology.kubernetes.io/zone", "topology.kubernetes.io/region"];

/// `pod` is created on a node, or was just bound to one.
pub(super) fn admit(ctx: &AdmissionContext<'_>, pod: &mut Value) -> Result<(), ApiError> {
    let is_bound = ctx.is("", "pods") && ctx.operation == Operation::Update && ctx.subresource == "binding";
    if !is_bound && !ctx.creates_pod() {
        return Ok(());
    }
    let node = match text(pod, "/spec/nodeName") {
        "" => None,
        name => ctx.get("", "nodes", "", name)?,
    };
    let Some(node) = node else { return Ok(()) };
    for label in LABELS {
        if let Some(value) = node.labels().get(*label) {
            set(child(child(pod, "metadata"), "labels"), label, value.as_str());
        }
    }
    Ok(())
}
