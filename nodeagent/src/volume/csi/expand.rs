//! The node's step of an expansion: the driver's resizer has grown the volume, and its file system follows (KEP-1790).

use balsa_client::ObjectKey;
use k8s_openapi::api::core::v1::PersistentVolumeClaimStatus;
use serde_json::json;
use tonic::Code;

use super::record::Record;
use super::request::Usage;
use super::wire::Feature;
use crate::pod::facts;
use crate::volume::{Held, Reason};

const PENDING: &str = "FileSystemResizePending";
const ENDED_CONDITIONS: [&str; 4] = [PENDING, "Resizing", "NodeResizeError", "ControllerResizeError"];

/// False: no expansion waits for this node.
pub async fn finish(usage: &Usage<'_>, record: &Record, held: &Held) -> Result<bool, Reason> {
    let Some(bound) = usage.source.bound.filter(|bound| !bound.is_read_only) else { return Ok(false) };
    let Some(status) = bound.claim.status.as_ref().filter(|status| is_pending(status)) else {
        return Ok(false);
    };
    let bytes = |list| facts::quantity(list, "storage").map_or(0, |size| size.value());
    let wanted = bytes(bound.spec.capacity.as_ref());
    if wanted <= bytes(status.capacity.as_ref()) {
        return Ok(false);
    }
    let grown = grow(usage, record, wanted, held).await;
    let status = match &grown {
        Ok(()) => {
            let mut conditions = status.conditions.clone().unwrap_or_default();
            conditions.retain(|condition| !ENDED_CONDITIONS.contains(&condition.type_.as_str()));
            json!({ "capacity": bound.spec.capacity, "conditions": conditions, "allocatedResourceStatuses": null })
        }
        Err(Reason::Driver { code: Code::InvalidArgument | Code::OutOfRange | Code::NotFound, .. }) => {
            json!({ "allocatedResourceStatuses": { "storage": "NodeResizeInfeasible" } })
        }
        Err(_) => return grown.map(|()| false),
    };
    let patch =
        json!({ "metadata": { "resourceVersion": bound.claim.metadata.resource_version }, "status": status });
    usage.volumes.link.patch_claim_status(&ObjectKey::of(&bound.claim), patch).await?;
    grown.map(|()| true)
}

/// Older resizers set only the condition.
fn is_pending(status: &PersistentVolumeClaimStatus) -> bool {
    match status.allocated_resource_statuses.as_ref().and_then(|all| all.get("storage")) {
        Some(state) => matches!(state.as_str(), "NodeResizePending" | "NodeResizeInProgress"),
        None => status.conditions.iter().flatten().any(|condition| condition.type_ == PENDING),
    }
}

async fn grow(usage: &Usage<'_>, record: &Record, bytes: i64, held: &Held) -> Result<(), Reason> {
    if !usage.driver.has(Feature::ExpandVolume) {
        return Err(Reason::refused(
            "the claim waits for NodeExpandVolume, which the driver's node plugin lacks",
        ));
    }
    let request = usage.expand_request(record, bytes).await?;
    usage
        .driver
        .call(held, "NodeExpandVolume", request, |mut to, it| async move { to.node_expand_volume(it).await })
        .await
}
