//! Plans the eviction of one pod.

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::time_until;
use balsa_controller_runtime::pod::{DISRUPTION_TARGET, condition, disrupted, is_active, node_name};
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::reconcile::world::action::{Action, Severity, patch_conditions};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;

use super::taints::{claims_of, deadline};

const REASON: &str = "DeletionByDeviceTaintManager";

/// Whether the last plan found an eviction ahead, so that its cancellation gets an event.
struct Pending(bool);

pub fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let Some(pod) = world.pods.find(key).filter(|pod| is_evictable(pod)) else { return Vec::new() };
    let pod = &*pod;
    let note =
        |message: &str| Action::note(pod, Severity::Normal, "DeviceTaintManagerEviction", message.to_owned());
    let was_pending = world.memory.recall::<Pending>(pod).is_some_and(|pending| pending.0);
    let Some(deadline) = claims_of(world, pod).iter().filter_map(|claim| deadline(world, claim)).min() else {
        return if was_pending {
            vec![note("Cancelling deletion"), Action::remember(pod, Pending(false))]
        } else {
            Vec::new()
        };
    };
    match time_until(deadline, now) {
        Some(after) if was_pending => vec![Action::LookAgain { after }],
        Some(after) => vec![Action::remember(pod, Pending(true)), Action::LookAgain { after }],
        None if is_marked(pod) => vec![Action::delete(pod)],
        None => {
            let why = "Device Taint manager: deleting due to NoExecute taint";
            vec![
                patch_conditions(&disrupted(pod, REASON, why, false, now)),
                note("Marking for deletion"),
                Action::delete(pod),
            ]
        }
    }
}

pub fn is_evictable(pod: &Pod) -> bool {
    is_active(pod) && !node_name(pod).is_empty()
}

/// Whether this controller has announced the eviction in the pod's status.
fn is_marked(pod: &Pod) -> bool {
    condition(pod, DISRUPTION_TARGET)
        .is_some_and(|mark| mark.status == "True" && mark.reason.as_deref() == Some(REASON))
}
