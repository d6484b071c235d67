//! The status of a stateful set: counts of its pods by revision.

use std::sync::Arc;

use balsa_controller_runtime::object::{is_deleting, label, time_until};
use balsa_controller_runtime::pod::{available_at, is_available, is_ready, phase};
use balsa_controller_runtime::reconcile::world::action::Action;
use jiff::Timestamp;
use k8s_openapi::api::apps::v1::{StatefulSet, StatefulSetStatus};
use k8s_openapi::api::core::v1::Pod;

use super::plan::Revisions;
use crate::workloads::replicaset::nonzero;
use crate::workloads::revision::HASH;

pub fn plan(set: &StatefulSet, pods: &[Arc<Pod>], revisions: &Revisions, now: Timestamp) -> Vec<Action> {
    let status = status_of(set, pods, revisions, now);
    let mut actions = Vec::new();
    if set.status.as_ref() != Some(&status) {
        actions.push(Action::update_status(StatefulSet { status: Some(status), ..set.clone() }));
    }
    let seconds = min_ready_seconds(set);
    let next = pods.iter().filter_map(|pod| time_until(available_at(pod, seconds)?, now)).min();
    actions.extend(next.map(|after| Action::LookAgain { after }));
    actions
}

fn status_of(
    set: &StatefulSet,
    pods: &[Arc<Pod>],
    revisions: &Revisions,
    now: Timestamp,
) -> StatefulSetStatus {
    let count = |wanted: &dyn Fn(&Pod) -> bool| pods.iter().filter(|pod| wanted(pod)).count() as i32;
    let of = |revision: &str| {
        count(&|pod| !is_deleting(&pod.metadata) && label(&pod.metadata, HASH) == Some(revision))
    };
    let is_running = |pod: &Pod| phase(pod) == "Running" && is_ready(pod);
    let (replicas, ready) = (pods.len() as i32, count(&is_running));
    let updated = of(&revisions.update);
    let wanted = set.spec.replicas.unwrap_or(1);
    // A rollout is over when all pods are new and ready.
    let is_done = !is_on_delete(set) && [replicas, ready, updated].iter().all(|count| *count == wanted);
    let current = if is_done { &revisions.update } else { &revisions.current };
    StatefulSetStatus {
        replicas,
        ready_replicas: nonzero(ready),
        available_replicas: Some(count(&|pod| {
            is_running(pod) && is_available(pod, min_ready_seconds(set), now)
        })),
        current_replicas: nonzero(if is_done { updated } else { of(&revisions.current) }),
        updated_replicas: nonzero(updated),
        current_revision: Some(current.clone()),
        update_revision: Some(revisions.update.clone()),
        collision_count: Some(set.status.as_ref().and_then(|status| status.collision_count).unwrap_or(0)),
        observed_generation: set.metadata.generation,
        conditions: set.status.as_ref().and_then(|status| status.conditions.clone()),
    }
}

pub fn min_ready_seconds(set: &StatefulSet) -> i32 {
    set.spec.min_ready_seconds.unwrap_or(0)
}

/// Pods are replaced when somebody deletes them.
pub fn is_on_delete(set: &StatefulSet) -> bool {
    let strategy = set.spec.update_strategy.as_ref();
    strategy.and_then(|strategy| strategy.type_.as_deref()) == Some("OnDelete")
}
