//! One step of a rolling update: grows the new set first, then shrinks old ones, within maxSurge and maxUnavailable.

use k8s_openapi::api::apps::v1::Deployment;

use super::replica_sets::{ReplicaSets, SizedSet};
use super::strategy::{max_surge, max_unavailable, replicas};

/// Changes sizes in `replica_sets`. Growth and shrinkage never happen in one step: each waits to see what the other did.
pub fn step(deployment: &Deployment, replica_sets: &mut ReplicaSets) {
    let before = replica_sets.new.as_ref().map_or(0, |new| new.size);
    let wanted = new_size(deployment, replica_sets);
    if let Some(new) = &mut replica_sets.new {
        new.size = wanted;
    }
    if wanted == before {
        shrink_old(deployment, replica_sets);
    }
}

/// The size that the new set may have now.
pub fn new_size(deployment: &Deployment, replica_sets: &ReplicaSets) -> i32 {
    let wanted = replicas(deployment);
    let have = replica_sets.new.as_ref().map_or(0, |new| new.size);
    if have >= wanted {
        return wanted;
    }
    let room = wanted.saturating_add(max_surge(deployment)) - replica_sets.total_size();
    have + room.clamp(0, wanted - have)
}

fn shrink_old(deployment: &Deployment, replica_sets: &mut ReplicaSets) {
    if replica_sets.old_size() == 0 {
        return;
    }
    let min_available = replicas(deployment) - max_unavailable(deployment);
    let new_unavailable = replica_sets.new.as_ref().map_or(0, |new| new.size - new.available());
    let may_go = replica_sets.total_size().saturating_sub(min_available).saturating_sub(new_unavailable);
    if may_go <= 0 {
        return;
    }
    shrink_unhealthy(&mut replica_sets.old, may_go);
    let healthy_may_go = replica_sets.total_available().saturating_sub(min_available);
    shrink_healthy(&mut replica_sets.old, healthy_may_go);
}

/// Pods that do not serve cost nothing: they go first, or a broken rollout could not be rolled back.
fn shrink_unhealthy(old: &mut [SizedSet], mut may_go: i32) {
    for sized in old.iter_mut().filter(|sized| sized.size > 0) {
        let gone = (sized.size - sized.available()).clamp(0, may_go.max(0));
        sized.size -= gone;
        may_go -= gone;
    }
}

fn shrink_healthy(old: &mut [SizedSet], mut may_go: i32) {
    for sized in old.iter_mut().filter(|sized| sized.size > 0) {
        let gone = sized.size.min(may_go.max(0));
        sized.size -= gone;
        may_go -= gone;
    }
}
