//! Makes the pods that are missing, removes those that are too many.

use std::collections::BTreeMap;
use std::sync::Arc;

use balsa_controller_runtime::object::{has_finalizer, uid_of};
use balsa_controller_runtime::reconcile::world::action::Action;
use k8s_openapi::api::core::v1::Pod;
use serde_json::json;

use super::count::Ended;
use super::new_pod::{any, failures_of, numbered};
use super::view::View;
use super::{TRACKING, backoff};
use crate::limits::BURST_REPLICAS;
use crate::workloads::replicaset::rank::worst;
use crate::workloads::template::{create_pod, delete_pod};

pub fn manage(view: &View<'_>, ended: &Ended) -> Vec<Action> {
    let active: Vec<Arc<Pod>> = view.active().cloned().collect();
    let wanted = wanted(view, ended, active.len());
    let surplus = surplus(view, &active, active.len().saturating_sub(wanted));
    if !surplus.is_empty() {
        return remove(view, &surplus);
    }
    let leaving = if view.replaces_only_failed() { view.terminating().count() } else { 0 };
    let missing = wanted.saturating_sub(active.len() + leaving).min(BURST_REPLICAS);
    if missing == 0 {
        return Vec::new();
    }
    if view.spec.backoff_limit_per_index.is_none()
        && let Some(after) = backoff::of_job(view)
    {
        return vec![Action::LookAgain { after }];
    }
    if view.is_indexed() {
        return create_numbered(view, ended, missing);
    }
    (0..missing).map(|_| create_pod(view.job, any(view))).collect()
}

/// How many pods shall run now.
fn wanted(view: &View<'_>, ended: &Ended, active: usize) -> usize {
    let parallelism = view.spec.parallelism.unwrap_or(1);
    let wanted = match view.spec.completions {
        _ if view.is_suspended() => 0,
        Some(completions) => parallelism.min(completions.saturating_sub(ended.succeeded)),
        // The first success ends the work: what runs may finish, nothing is begun.
        None if ended.succeeded > 0 => return active,
        None => parallelism,
    };
    usize::try_from(wanted).unwrap_or(0)
}

fn surplus(view: &View<'_>, active: &[Arc<Pod>], at_least: usize) -> Vec<Arc<Pod>> {
    let mut surplus = if view.is_indexed() { misnumbered(view, active) } else { Vec::new() };
    let is_in = |surplus: &[Arc<Pod>], pod: &Pod| {
        surplus.iter().any(|other| uid_of(&other.metadata) == uid_of(&pod.metadata))
    };
    let left: Vec<_> = active.iter().filter(|pod| !is_in(&surplus, pod)).cloned().collect();
    surplus.extend(worst(&left, &[], at_least.saturating_sub(surplus.len())));
    surplus.truncate(BURST_REPLICAS);
    surplus
}

/// Pods without a number that the job has; and of those with the same number all but one.
fn misnumbered(view: &View<'_>, active: &[Arc<Pod>]) -> Vec<Arc<Pod>> {
    let mut by_index: BTreeMap<Option<i32>, Vec<Arc<Pod>>> = BTreeMap::new();
    for pod in active {
        by_index.entry(view.index_of(pod)).or_default().push(pod.clone());
    }
    let of_index = |(index, pods): (Option<i32>, Vec<Arc<Pod>>)| {
        let kept = usize::from(index.is_some());
        worst(&pods, &[], pods.len() - kept)
    };
    by_index.into_iter().flat_map(of_index).collect()
}

/// Pods that the job takes away itself have not failed: they are not counted.
fn remove(view: &View<'_>, pods: &[Arc<Pod>]) -> Vec<Action> {
    let lane = |pod: &Arc<Pod>| {
        let untracked = has_finalizer(&pod.metadata, TRACKING).then(|| untrack(pod));
        untracked.into_iter().chain([delete_pod(view.job, pod)]).collect()
    };
    vec![Action::apart(pods.iter().map(lane))]
}

/// Takes the finalizer off.
pub fn untrack(pod: &Pod) -> Action {
    let finalizers = pod.metadata.finalizers.iter().flatten();
    let others: Vec<_> = finalizers.filter(|finalizer| *finalizer != TRACKING).collect();
    Action::patch(pod, json!({ "metadata": { "finalizers": others } }))
}

fn create_numbered(view: &View<'_>, ended: &Ended, missing: usize) -> Vec<Action> {
    let mut taken: Vec<i32> = view.active().filter_map(|pod| view.index_of(pod)).collect();
    if view.replaces_only_failed() {
        taken.extend(view.terminating().filter_map(|pod| view.index_of(pod)));
    }
    let mut taken = ended.completed.with_each(taken);
    if let Some(failed) = &ended.failed_indexes {
        taken = taken.and(failed);
    }
    let (mut creates, mut pauses) = (Vec::new(), Vec::new());
    for index in taken.missing(missing, view.spec.completions.unwrap_or(0)) {
        let replaced = ended.to_replace.get(&index).map(|pod| &**pod);
        let pause = replaced.and_then(|pod| {
            let failures = usize::try_from(failures_of(pod).all()).unwrap_or(0) + 1;
            backoff::rest(failures, backoff::ended_at(pod), view.now)
        });
        match pause {
            Some(pause) => pauses.push(pause),
            None => creates.push(create_pod(view.job, numbered(view, index, replaced))),
        }
    }
    creates.extend(pauses.into_iter().min().map(|after| Action::LookAgain { after }));
    creates
}
