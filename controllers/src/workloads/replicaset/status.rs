//! The status of a set: counts of its active pods.

use std::sync::Arc;

use balsa_controller_runtime::object::{api_time, time_until};
use balsa_controller_runtime::pod::{available_at, is_available, is_ready};
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_machinery::labels::includes;
use jiff::Timestamp;
use k8s_openapi::api::apps::v1::{ReplicaSetCondition, ReplicaSetStatus};
use k8s_openapi::api::core::v1::Pod;

use super::pod_set::PodSet;

pub const REPLICA_FAILURE: &str = "ReplicaFailure";

/// `failure` is why the last pod could not be created.
pub fn plan<K: PodSet>(
    set: &K,
    pods: &[Arc<Pod>],
    terminating: usize,
    failure: Option<String>,
    now: Timestamp,
) -> Vec<Action> {
    let mut actions = Vec::new();
    let mut status = status_of(set, pods, now);
    // A ReplicationController has no such field.
    status.terminating_replicas = (K::KIND == "ReplicaSet").then_some(terminating as i32);
    set_failure(&mut status, failure, now);
    if set.status().as_ref() != Some(&status) {
        actions.push(Action::update_status(set.with_status(status)));
    }
    if let Some(after) = next_available(set, pods, now) {
        actions.push(Action::LookAgain { after });
    }
    actions
}

fn status_of(set: &impl PodSet, pods: &[Arc<Pod>], now: Timestamp) -> ReplicaSetStatus {
    let labels = set.template().metadata.and_then(|template| template.labels);
    let count = |wanted: &dyn Fn(&Pod) -> bool| pods.iter().filter(|pod| wanted(pod)).count() as i32;
    let old = set.status().unwrap_or_default();
    ReplicaSetStatus {
        replicas: pods.len() as i32,
        fully_labeled_replicas: nonzero(count(&|pod| {
            includes(labels.as_ref(), pod.metadata.labels.as_ref())
        })),
        ready_replicas: nonzero(count(&is_ready)),
        available_replicas: nonzero(count(&|pod| is_available(pod, set.min_ready_seconds(), now))),
        observed_generation: set.metadata().generation,
        ..old
    }
}

fn set_failure(status: &mut ReplicaSetStatus, failure: Option<String>, now: Timestamp) {
    let mut conditions = status.conditions.take().unwrap_or_default();
    let position =
        conditions.iter().position(|condition| condition.type_.as_deref() == Some(REPLICA_FAILURE));
    match (failure, position) {
        (Some(message), None) => conditions.push(ReplicaSetCondition {
            type_: Some(REPLICA_FAILURE.to_owned()),
            status: Some("True".to_owned()),
            reason: Some("FailedCreate".to_owned()),
            message: Some(message),
            last_transition_time: Some(api_time(now)),
        }),
        (None, Some(position)) => drop(conditions.remove(position)),
        // The first message stays: a new one for each attempt would be a write for each.
        (Some(_), Some(_)) | (None, None) => {}
    }
    status.conditions = Some(conditions).filter(|conditions| !conditions.is_empty());
}

/// When the first pod that is ready now will count as available.
fn next_available(set: &impl PodSet, pods: &[Arc<Pod>], now: Timestamp) -> Option<std::time::Duration> {
    let seconds = set.min_ready_seconds();
    pods.iter().filter_map(|pod| time_until(available_at(pod, seconds)?, now)).min()
}

/// The wire leaves zero counts out.
pub fn nonzero(count: i32) -> Option<i32> {
    (count != 0).then_some(count)
}
