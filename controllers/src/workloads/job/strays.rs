//! Pods whose end nobody counts any more: their job is gone, or has ended, or let them go.

use std::time::Duration;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{controller_of, has_finalizer};
use balsa_controller_runtime::reconcile::questions::OwnerExists;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::{COUNTED, OwnerFinding, World};
use balsa_controller_runtime::target::OwnerId;
use jiff::Timestamp;
use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::Pod;

use super::TRACKING;
use super::manage::untrack;

/// Until the watch shows a job that the apiserver has shown already.
const UNSEEN_JOB_WAIT: Duration = Duration::from_secs(30);

/// The key under which the pods of a namespace are looked at that nobody controls.
pub fn of_nobody(namespace: &str) -> ObjectKey {
    ObjectKey::new(namespace, "")
}

/// Lets pods go that name a job of this key, but not this one.
pub fn release(world: &World, key: &ObjectKey, job: Option<&Job>, now: Timestamp) -> Vec<Action> {
    let uid = job.and_then(|job| job.metadata.uid.as_deref());
    let pods = world.pods.by_index(COUNTED, &key.to_string());
    let strays = pods.iter().filter(|pod| {
        let owner = controller_of(&pod.metadata);
        owner.is_none_or(|owner| Some(owner.uid.as_str()) != uid)
    });
    strays.filter_map(|pod| judge(world, key, pod, now)).collect()
}

/// Jobs and pods come by two watches: that the one does not show a job yet does not mean that it is gone.
fn judge(world: &World, key: &ObjectKey, pod: &Pod, now: Timestamp) -> Option<Action> {
    if !has_finalizer(&pod.metadata, TRACKING) {
        return None;
    }
    let Some(owner) = controller_of(&pod.metadata) else { return Some(untrack(pod)) };
    let owner = OwnerId {
        api_version: owner.api_version.clone(),
        kind: owner.kind.clone(),
        key: key.clone(),
        uid: owner.uid.clone(),
    };
    Some(match world.findings.owner(&owner) {
        Some(OwnerFinding::Absent) => untrack(pod),
        Some(OwnerFinding::Present { at }) if at + UNSEEN_JOB_WAIT <= now => Action::ask(OwnerExists(owner)),
        Some(OwnerFinding::Present { .. } | OwnerFinding::OutOfReach) => {
            Action::LookAgain { after: UNSEEN_JOB_WAIT }
        }
        None => Action::ask(OwnerExists(owner)),
    })
}
