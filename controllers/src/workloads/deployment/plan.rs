//! Plans one step of one deployment.

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{controller_of, is_deleting, name_of, namespace_of, uid_of};
use balsa_controller_runtime::pod::is_terminated;
use balsa_controller_runtime::reconcile::world::action::{Action, Severity};
use balsa_controller_runtime::reconcile::world::{OWNER, World, owned_by};
use jiff::Timestamp;
use k8s_openapi::api::apps::v1::{Deployment, DeploymentStatus, ReplicaSet};

use super::new_set::{collision_count, new_set};
use super::replica_sets::{ReplicaSets, scaled_note, spec_replicas};
use super::status::{self, Progress, is_complete};
use super::strategy::{is_paused, is_recreate, replicas};
use super::{history, proportion, revision, rolling};
use crate::workloads::claim::claim;

pub fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let Some(deployment) = world.deployments.find(key) else { return Vec::new() };
    let spec = &deployment.spec;
    let claim = claim(&*deployment, &spec.selector, &world.replica_sets);
    let mut actions = claim.actions;
    let mut replica_sets = ReplicaSets::sort(&deployment, claim.owned);
    if is_deleting(&deployment.metadata) {
        actions.extend(status::plan(&deployment, &replica_sets, Progress::Unjudged, now));
    } else if is_paused(&deployment) || proportion::is_resize(&deployment, &replica_sets) {
        proportion::resize(&deployment, &mut replica_sets);
        actions.extend(replica_sets.actions(&deployment));
        actions.extend(status::plan(&deployment, &replica_sets, Progress::Unjudged, now));
    } else {
        actions.extend(roll_out(world, &deployment, &mut replica_sets, now));
    }
    actions
}

fn roll_out(
    world: &World,
    deployment: &Deployment,
    replica_sets: &mut ReplicaSets,
    now: Timestamp,
) -> Vec<Action> {
    if is_recreate(deployment) && replica_sets.old_size() > 0 {
        replica_sets.old.iter_mut().for_each(|sized| sized.size = 0);
        return resize(deployment, replica_sets, now);
    }
    // Also when the new set is there already, as after a rollback.
    let waits = is_recreate(deployment) && old_pods_run(world, replica_sets);
    let wanted_revision = revision::next(replica_sets);
    let Some(new) = &replica_sets.new else {
        if waits {
            return status::plan(deployment, replica_sets, Progress::Judged, now);
        }
        return create(world, deployment, replica_sets, wanted_revision, now);
    };
    let renumbering = revision::plan(deployment, new, wanted_revision);
    if !renumbering.is_empty() {
        // These change the objects that the rest of the step is guarded on; the step follows when they are seen.
        return renumbering;
    }
    if waits {
        return status::plan(deployment, replica_sets, Progress::Judged, now);
    }
    if is_recreate(deployment) {
        replica_sets.new.iter_mut().for_each(|new| new.size = replicas(deployment));
    } else {
        rolling::step(deployment, replica_sets);
    }
    resize(deployment, replica_sets, now)
}

fn resize(deployment: &Deployment, replica_sets: &ReplicaSets, now: Timestamp) -> Vec<Action> {
    let mut actions = replica_sets.actions(deployment);
    actions.extend(status::plan(deployment, replica_sets, Progress::Judged, now));
    if !replica_sets.is_resized() && is_complete(deployment, &status::counts(deployment, replica_sets)) {
        actions.extend(history::plan(deployment, replica_sets));
    }
    actions
}

fn create(
    world: &World,
    deployment: &Deployment,
    replica_sets: &ReplicaSets,
    revision: i64,
    now: Timestamp,
) -> Vec<Action> {
    let size = if is_recreate(deployment) {
        replicas(deployment)
    } else {
        rolling::new_size(deployment, replica_sets)
    };
    let set = new_set(deployment, size, revision);
    let name = name_of(&set.metadata).to_owned();
    if let Some(other) = world.replica_sets.get(namespace_of(&deployment.metadata), &name) {
        return clash(deployment, &other);
    }
    if let Some(error) = world.findings.create_failure(uid_of(&deployment.metadata)) {
        let message = format!("Failed to create new replica set \"{name}\": {error}");
        let note = Action::note(deployment, Severity::Warning, status::CREATE_ERROR, message.clone());
        let mut actions = status::plan(deployment, replica_sets, Progress::NotCreated { message }, now);
        actions.extend([note, Action::create(set)]);
        return actions;
    }
    let size = spec_replicas(&set);
    let mut actions = vec![Action::create(set)];
    if size > 0 {
        actions.push(scaled_note(deployment, &name, 0, size));
    }
    actions.extend(status::plan(deployment, replica_sets, Progress::Created { set: name }, now));
    actions
}

/// The name is taken by a set with another template or owner: count up, which changes the hash.
fn clash(deployment: &Deployment, other: &ReplicaSet) -> Vec<Action> {
    let is_own =
        controller_of(&other.metadata).is_some_and(|owner| owner.uid == uid_of(&deployment.metadata));
    if is_own && is_deleting(&other.metadata) {
        // Its end is a change of ours, and frees the name.
        return Vec::new();
    }
    let status = deployment.status.clone().unwrap_or_default();
    let status =
        DeploymentStatus { collision_count: Some(collision_count(deployment).saturating_add(1)), ..status };
    vec![Action::update_status(Deployment { status: Some(status), ..deployment.clone() })]
}

fn old_pods_run(world: &World, replica_sets: &ReplicaSets) -> bool {
    let owners = replica_sets.old.iter().map(|sized| &sized.set.metadata);
    let mut pods =
        owners.flat_map(|meta| world.pods.by_index(OWNER, &owned_by(namespace_of(meta), uid_of(meta))));
    pods.any(|pod| !is_terminated(&pod))
}
