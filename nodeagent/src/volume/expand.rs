//! Grows a file system after its volume has grown, and reports that in the claim (KEP-1790).

use balsa_client::ObjectKey;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::PersistentVolumeClaimStatus;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use serde_json::{Value, json};
use tonic::Code;

use super::claim::Bound;
use super::{Reason, Volumes};
use crate::pod::facts;

const PENDING: &str = "FileSystemResizePending";
const FAILED: &str = "NodeResizeError";
/// After these, the driver may still be at work.
const MAY_CONTINUE: [Code; 5] =
    [Code::Cancelled, Code::DeadlineExceeded, Code::Unavailable, Code::ResourceExhausted, Code::Aborted];
const ENDED_CONDITIONS: [&str; 4] = [PENDING, "Resizing", FAILED, "ControllerResizeError"];

/// False: no expansion waits for this node.
pub async fn finish<F: Future<Output = Result<(), Reason>>>(
    volumes: &Volumes,
    bound: &Bound,
    grow: impl FnOnce(i64) -> F,
) -> Result<bool, Reason> {
    let Some(status) = bound.claim.status.as_ref().filter(|status| !bound.is_read_only && is_pending(status))
    else {
        return Ok(false);
    };
    let bytes = |list| facts::quantity(list, "storage").map_or(0, |size| size.value());
    let wanted = bytes(bound.spec.capacity.as_ref());
    if wanted <= bytes(status.capacity.as_ref()) {
        return Ok(false);
    }
    let grown = grow(wanted).await;
    let status = match &grown {
        Ok(()) => {
            let mut conditions = status.conditions.clone().unwrap_or_default();
            conditions.retain(|condition| !ENDED_CONDITIONS.contains(&condition.type_.as_str()));
            json!({ "capacity": bound.spec.capacity, "conditions": conditions, "allocatedResourceStatuses": null })
        }
        Err(error @ Reason::Driver { code, .. }) if !MAY_CONTINUE.contains(code) => {
            let requested =
                bound.claim.spec.as_ref().and_then(|spec| spec.resources.as_ref()?.requests.as_ref());
            failure(status, *code, &error.to_string(), bytes(requested) != wanted)
        }
        Err(_) => return grown.map(|()| false),
    };
    let patch =
        json!({ "metadata": { "resourceVersion": bound.claim.metadata.resource_version }, "status": status });
    volumes.link.patch_claim_status(&ObjectKey::of(&bound.claim), patch).await?;
    grown.map(|()| true)
}

/// The resizer takes up another size only once this one is infeasible. That lets a user recover by asking for less.
fn failure(status: &PersistentVolumeClaimStatus, code: Code, cause: &str, wants_other_size: bool) -> Value {
    let mut conditions: Vec<_> =
        status.conditions.iter().flatten().map(|condition| json!(condition)).collect();
    let has_failed_before = conditions.iter().any(|condition| condition["type"] == FAILED);
    if !has_failed_before {
        let (message, now) = (format!("failed to expand pvc with {cause}"), Time(Timestamp::now()));
        conditions
            .push(json!({ "type": FAILED, "status": "True", "message": message, "lastTransitionTime": now }));
    }
    let is_infeasible = matches!(code, Code::InvalidArgument | Code::OutOfRange | Code::NotFound)
        || has_failed_before && wants_other_size;
    let state = if is_infeasible { "NodeResizeInfeasible" } else { "NodeResizeInProgress" };
    json!({ "conditions": conditions, "allocatedResourceStatuses": { "storage": state } })
}

/// Older resizers set only the condition.
fn is_pending(status: &PersistentVolumeClaimStatus) -> bool {
    match status.allocated_resource_statuses.as_ref().and_then(|all| all.get("storage")) {
        Some(state) => matches!(state.as_str(), "NodeResizePending" | "NodeResizeInProgress"),
        None => status.conditions.iter().flatten().any(|condition| condition.type_ == PENDING),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_recovers_from_a_failed_expansion_by_asking_for_another_size() {
        let mut status = PersistentVolumeClaimStatus::default();
        for (wants_other_size, is_retried) in [(true, true), (false, true), (true, false)] {
            status =
                serde_json::from_value(failure(&status, Code::Internal, "full", wants_other_size)).unwrap();
            assert_eq!(is_pending(&status), is_retried);
            assert_eq!(status.conditions.iter().flatten().map(|it| &it.type_).collect::<Vec<_>>(), [FAILED]);
        }
    }
}
