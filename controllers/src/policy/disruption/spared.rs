//! Pods that were marked for a disruption which never came: the mark is taken back after two minutes, or the pod's owner would
//! take a later failure of the pod for a disruption (KEP-3329).

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{
    api_time, is_deleting, name_of, namespace_of, plus_seconds, time_until,
};
use balsa_controller_runtime::pod::{DISRUPTION_TARGET, condition, is_terminated};
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::reconcile::world::action::{Action, patch_conditions};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Pod, PodCondition};

/// Stock: stalePodDisruptionTimeout.
const TIMEOUT_SECONDS: i64 = 2 * 60;
/// Tells pods from budgets among the keys: no name has a slash.
const PREFIX: &str = "pods/";

pub fn key_of(pod: &Pod) -> ObjectKey {
    ObjectKey::new(namespace_of(&pod.metadata), format!("{PREFIX}{}", name_of(&pod.metadata)))
}

pub fn pod_of(key: &ObjectKey) -> Option<ObjectKey> {
    Some(ObjectKey::new(&key.namespace, key.name.strip_prefix(PREFIX)?))
}

/// Marked, and neither ended nor on its way out. A mark of the node's agent stays: it ends the pod itself, in its own time.
pub fn is_marked(pod: &Pod) -> bool {
    let mark = condition(pod, DISRUPTION_TARGET).filter(|mark| mark.status == "True");
    mark.is_some_and(|mark| mark.reason.as_deref() != Some("TerminationByKubelet"))
        && !is_deleting(&pod.metadata)
        && !is_terminated(pod)
}

pub fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let Some(pod) = world.pods.find(key).filter(|pod| is_marked(pod)) else { return Vec::new() };
    let since = condition(&pod, DISRUPTION_TARGET).and_then(|mark| mark.last_transition_time.as_ref());
    let since = since.map_or(Timestamp::UNIX_EPOCH, |since| since.0);
    if let Some(after) = time_until(plus_seconds(since, TIMEOUT_SECONDS), now) {
        return vec![Action::LookAgain { after }];
    }
    let mut pod = (*pod).clone();
    let generation = pod.metadata.generation;
    let conditions = pod.status.iter_mut().flat_map(|status| status.conditions.iter_mut().flatten());
    for mark in conditions.filter(|condition| condition.type_ == DISRUPTION_TARGET) {
        *mark = PodCondition {
            type_: DISRUPTION_TARGET.to_owned(),
            status: "False".to_owned(),
            last_transition_time: Some(api_time(now)),
            observed_generation: generation,
            ..PodCondition::default()
        };
    }
    vec![patch_conditions(&pod)]
}
