//! Plans the next write to one claim: stale reservations go, then the allocation, then a generated claim itself.

use balsa_client::ObjectKey;
use balsa_controller_runtime::device::consumers;
use balsa_controller_runtime::object::{
    annotation, controller_key, has_finalizer, is_controlled_by, is_deleting, namespace_of, uid_of,
};
use balsa_controller_runtime::pod::{is_terminated, node_name};
use balsa_controller_runtime::reconcile::questions::IfGone;
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::target::Target;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::api::resource::v1::ResourceClaim;

use super::pod::POD_CLAIM_NAME;
use crate::finalizer::{released, waits};

/// The scheduler adds it when it allocates.
const FINALIZER: &str = "resource.kubernetes.io/delete-protection";

pub fn plan(world: &World, claim: &ResourceClaim) -> Option<Action> {
    if !consumers(claim).is_empty() {
        return drop_stale_reservation(world, claim);
    }
    if waits(claim, FINALIZER) {
        let is_allocated = claim.status.as_ref().is_some_and(|status| status.allocation.is_some());
        return Some(if is_allocated { unreserve(claim, "") } else { released(claim, FINALIZER) });
    }
    let meta = &claim.metadata;
    let owner = world.pods.find(&controller_key::<Pod>(meta)?)?;
    let is_generated = annotation(meta, POD_CLAIM_NAME).is_some() && is_controlled_by(meta, &owner.metadata);
    (is_generated && is_done(&owner) && !is_deleting(meta)).then(|| Action::delete_exactly(claim))
}

fn drop_stale_reservation(world: &World, claim: &ResourceClaim) -> Option<Action> {
    let mut pods = consumers(claim)
        .iter()
        .filter(|one| one.resource == "pods" && one.api_group.as_deref().is_none_or(str::is_empty));
    pods.find_map(|consumer| {
        let (key, uid) = (ObjectKey::new(namespace_of(&claim.metadata), &consumer.name), &consumer.uid);
        match world.pods.find(&key).filter(|pod| uid_of(&pod.metadata) == uid) {
            Some(pod) => is_done(&pod).then(|| unreserve(claim, uid)),
            None => Some(Action::ask(IfGone {
                target: Target::named::<Pod>(key, uid),
                then: vec![unreserve(claim, uid)],
            })),
        }
    })
}

/// The scheduler's allocation goes with the last reservation.
fn unreserve(claim: &ResourceClaim, uid: &str) -> Action {
    let mut claim = claim.clone();
    let status = claim.status.get_or_insert_default();
    let reserved = status.reserved_for.get_or_insert_default();
    reserved.retain(|consumer| consumer.uid != uid);
    if reserved.is_empty() && has_finalizer(&claim.metadata, FINALIZER) {
        (status.allocation, status.devices) = (None, None);
    }
    Action::update_status(claim)
}

/// None of its containers runs or will run.
fn is_done(pod: &Pod) -> bool {
    is_terminated(pod) || (is_deleting(&pod.metadata) && node_name(pod).is_empty())
}
