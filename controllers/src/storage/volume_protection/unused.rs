//! Keeps the condition `Unused` of a bound claim, whose time tells since when no pod has needed it (KEP-5541).

use balsa_base::flags::kubernetes::Gate;
use balsa_controller_runtime::object::{api_time, is_deleting, key_of};
use balsa_controller_runtime::pod::is_terminated;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::{CLAIM, World};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, PersistentVolumeClaimCondition};

const UNUSED: &str = "Unused";

pub(super) fn plan(world: &World, claim: &PersistentVolumeClaim, now: Timestamp) -> Option<Action> {
    let old = claim.status.as_ref().filter(|status| status.phase.as_deref() == Some("Bound"))?;
    if is_deleting(&claim.metadata)
        || !world.settings.features.is_on(Gate::PersistentVolumeClaimUnusedSinceTime)
    {
        return None;
    }
    let pods = world.pods.by_index(CLAIM, &key_of(&claim.metadata).to_string());
    let (status, reason, message) = if pods.iter().all(|pod| is_terminated(pod)) {
        ("True", "NoPodsUsingPVC", "No pods are currently referencing this PVC")
    } else {
        ("False", "PodUsingPVC", "A pod is currently referencing this PVC")
    };
    if old
        .conditions
        .iter()
        .flatten()
        .any(|condition| condition.type_ == UNUSED && condition.status == status)
    {
        return None;
    }
    let mut claim = claim.clone();
    let conditions = claim.status.as_mut()?.conditions.get_or_insert_default();
    conditions.retain(|condition| condition.type_ != UNUSED);
    conditions.push(PersistentVolumeClaimCondition {
        type_: UNUSED.to_owned(),
        status: status.to_owned(),
        reason: Some(reason.to_owned()),
        message: Some(message.to_owned()),
        last_probe_time: None,
        last_transition_time: Some(api_time(now)),
    });
    Some(Action::update_status(claim))
}
