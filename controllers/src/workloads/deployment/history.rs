//! Old sets above `revisionHistoryLimit` are deleted, lowest revision first; only those that are empty and say so.

use balsa_controller_runtime::object::is_deleting;
use balsa_controller_runtime::reconcile::world::action::Action;
use k8s_openapi::api::apps::v1::{Deployment, ReplicaSet};

use super::replica_sets::{ReplicaSets, spec_replicas};
use super::revision::revision_of;
use super::strategy::history_limit;

pub fn plan(deployment: &Deployment, replica_sets: &ReplicaSets) -> Vec<Action> {
    let Some(limit) = history_limit(deployment) else { return Vec::new() };
    let mut old: Vec<_> = replica_sets.old.iter().filter(|sized| !is_deleting(&sized.set.metadata)).collect();
    let surplus = old.len().saturating_sub(limit);
    old.sort_by_key(|sized| revision_of(&sized.set));
    old.truncate(surplus);
    old.retain(|sized| is_idle(&sized.set));
    old.iter().map(|sized| Action::delete(&*sized.set)).collect()
}

fn is_idle(set: &ReplicaSet) -> bool {
    let status = set.status.clone().unwrap_or_default();
    spec_replicas(set) == 0
        && status.replicas == 0
        && status.observed_generation.unwrap_or(0) >= set.metadata.generation.unwrap_or(0)
}
