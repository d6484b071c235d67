//! Resizing while several sets are active: each takes its share, so that a bad rollout does not grow with the deployment.

use balsa_controller_runtime::object::{annotation, created_at};
use k8s_openapi::api::apps::v1::Deployment;

use super::new_set::{DESIRED_REPLICAS, MAX_REPLICAS};
use super::replica_sets::{ReplicaSets, SizedSet};
use super::strategy::{is_recreate, max_surge, replicas};

/// Whether `spec.replicas` changed since the active sets were last sized.
pub fn is_resize(deployment: &Deployment, replica_sets: &ReplicaSets) -> bool {
    let wanted = replicas(deployment);
    let mut active = replica_sets.all().filter(|sized| sized.size > 0);
    active.any(|sized| remembered(sized, DESIRED_REPLICAS).is_some_and(|remembered| remembered != wanted))
}

pub fn resize(deployment: &Deployment, replica_sets: &mut ReplicaSets) {
    let wanted = replicas(deployment);
    if let Some(only) = active_or_latest(replica_sets) {
        only.size = wanted;
    } else if is_saturated(replica_sets.new.as_ref(), wanted) {
        replica_sets.old.iter_mut().for_each(|sized| sized.size = 0);
    } else if !is_recreate(deployment) {
        share(deployment, replica_sets);
    }
}

/// The only active set; when none is active, the newest.
fn active_or_latest(replica_sets: &mut ReplicaSets) -> Option<&mut SizedSet> {
    let active = replica_sets.all().filter(|sized| sized.size > 0).count();
    match active {
        0 if replica_sets.new.is_some() => replica_sets.new.as_mut(),
        0 => replica_sets.old.last_mut(),
        1 => replica_sets.all_mut().find(|sized| sized.size > 0),
        _ => None,
    }
}

fn is_saturated(new: Option<&SizedSet>, wanted: i32) -> bool {
    new.is_some_and(|new| {
        new.size == wanted && new.available() == wanted && remembered(new, DESIRED_REPLICAS) == Some(wanted)
    })
}

fn share(deployment: &Deployment, replica_sets: &mut ReplicaSets) {
    let wanted = replicas(deployment);
    let allowed = if wanted > 0 { wanted.saturating_add(max_surge(deployment)) } else { 0 };
    let to_add = allowed - replica_sets.total_size();
    let mut active: Vec<&mut SizedSet> = replica_sets.all_mut().filter(|sized| sized.size > 0).collect();
    // The larger set takes the rounding error; among equals the newer grows, the older shrinks.
    active.sort_by(|a, b| {
        let age = created_at(&a.set.metadata).cmp(&created_at(&b.set.metadata));
        b.size.cmp(&a.size).then(if to_add > 0 { age.reverse() } else { age })
    });
    let mut added = 0;
    for sized in &mut active {
        let part = proportion(deployment, sized, to_add, added);
        sized.size += part;
        added += part;
    }
    if let Some(first) = active.first_mut() {
        first.size = (first.size + to_add - added).max(0);
    }
}

fn proportion(deployment: &Deployment, sized: &SizedSet, to_add: i32, added: i32) -> i32 {
    if to_add == added {
        return 0;
    }
    let left = to_add - added;
    let fraction = fraction(deployment, sized);
    if to_add > 0 { fraction.min(left) } else { fraction.max(left) }
}

fn fraction(deployment: &Deployment, sized: &SizedSet) -> i32 {
    let wanted = replicas(deployment);
    if wanted == 0 {
        return -sized.size;
    }
    let before = remembered(sized, MAX_REPLICAS)
        .or_else(|| deployment.status.as_ref().and_then(|status| status.replicas))
        .filter(|before| *before > 0)
        .unwrap_or(wanted);
    let after =
        f64::from(sized.size) * f64::from(wanted.saturating_add(max_surge(deployment))) / f64::from(before);
    after.round() as i32 - sized.size
}

fn remembered(sized: &SizedSet, name: &str) -> Option<i32> {
    annotation(&sized.set.metadata, name)?.parse().ok()
}
