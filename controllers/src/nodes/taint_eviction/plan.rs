//! Plans one pod on a tainted node.

use std::collections::BTreeMap;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{created_at, is_deleting, plus_seconds, time_until};
use balsa_controller_runtime::pod::{condition, disrupted, node_name};
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::reconcile::world::action::{Action, Severity, patch_conditions};
use balsa_machinery::taint::{NO_EXECUTE, tolerates};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Pod, Taint, Toleration};

/// By key and value, when a pod was first seen under each taint that has no `timeAdded`. `kubectl taint` sets none.
/// A restart begins the count again, as it does upstream.
#[derive(Default, PartialEq)]
struct FirstSeen(BTreeMap<(String, Option<String>), Timestamp>);

pub fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let Some(pod) = world.pods.find(key) else { return Vec::new() };
    let Some(node) = world.nodes.get("", node_name(&pod)) else { return Vec::new() };
    if is_deleting(&pod.metadata) {
        return Vec::new();
    }
    let tolerations = pod.spec.as_ref().and_then(|spec| spec.tolerations.as_deref()).unwrap_or_default();
    let taints = node.spec.as_ref().and_then(|spec| spec.taints.as_deref()).unwrap_or_default();
    let (before, mut seen) =
        (world.memory.recall::<FirstSeen>(&*pod).unwrap_or_default(), FirstSeen::default());
    let no_execute = taints.iter().filter(|taint| taint.effect == NO_EXECUTE);
    let leaves_at = no_execute.filter_map(|taint| {
        let seconds = tolerated_seconds(taint, tolerations)?;
        let since = match &taint.time_added {
            _ if seconds <= 0 => return Some(now),
            Some(added) => added.0.max(arrived_at(&pod)),
            None => {
                let id = (taint.key.clone(), taint.value.clone());
                *seen.0.entry(id.clone()).or_insert(before.0.get(&id).copied().unwrap_or(now))
            }
        };
        Some(plus_seconds(since, seconds))
    });
    let step = match leaves_at.min().map(|moment| time_until(moment, now)) {
        Some(None) => return evict(&pod, key, now),
        Some(Some(after)) => Some(Action::LookAgain { after }),
        None => None,
    };
    (seen != *before).then(|| Action::remember(&*pod, seen)).into_iter().chain(step).collect()
}

/// The shortest time among the matching tolerations, 0 without any, and `None` if none of them has a limit.
fn tolerated_seconds(taint: &Taint, tolerations: &[Toleration]) -> Option<i64> {
    let matching: Vec<_> = tolerations.iter().filter(|toleration| tolerates(toleration, taint)).collect();
    if matching.is_empty() {
        return Some(0);
    }
    matching.iter().filter_map(|toleration| toleration.toleration_seconds).min()
}

/// A pod that comes to a node with an old taint still gets all its seconds.
fn arrived_at(pod: &Pod) -> Timestamp {
    let scheduled =
        condition(pod, "PodScheduled").and_then(|scheduled| scheduled.last_transition_time.as_ref());
    scheduled.map_or(created_at(&pod.metadata), |time| time.0)
}

fn evict(pod: &Pod, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let why = "Taint manager: deleting due to NoExecute taint";
    let message = format!("Marking for deletion Pod {key}");
    vec![
        Action::note(pod, Severity::Normal, "TaintManagerEviction", message),
        patch_conditions(&disrupted(pod, "DeletionByTaintManager", why, false, now)),
        Action::delete(pod),
    ]
}
