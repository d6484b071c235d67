//! deployment: rolls a template out over replica sets.
//!
//! In: deployments and replica sets (and the end of pods, for Recreate). Out: replica sets created, scaled, pruned; revisions;
//! the deployment's status. One plan does one step; the change it makes brings the next.
//!
//! ```text
//! paused or resized ──► proportional scaling ──► status
//! RollingUpdate ──► new set (create) ──► grow new | shrink old ──► status ──► prune history when complete
//! Recreate ──► shrink old to 0 ──► wait for their pods ──► new set ──► status
//! ```

mod history;
mod new_set;
mod plan;
mod proportion;
mod replica_sets;
mod revision;
mod rolling;
mod status;
mod strategy;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{controller_key, key_of};
use balsa_controller_runtime::pod::is_terminated;
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::{Change, Delta, World};
use balsa_machinery::labels::matches;
use k8s_openapi::api::apps::v1::{Deployment, ReplicaSet};
use k8s_openapi::api::core::v1::Pod;

use super::claim::claimants;
pub use new_set::template_hash;
pub use plan::plan;

pub const CONTROLLER: Controller =
    Controller { name: "deployment-controller", workers: 5, keys: &keys, plan: &plan };

fn keys(world: &World, change: &Change) -> Vec<ObjectKey> {
    match change {
        Change::Deployment(delta) => vec![delta.key()],
        Change::ReplicaSet(delta) => claimants(&world.deployments, delta, |deployment, set| {
            matches(&deployment.spec.selector, set.metadata.labels.as_ref())
        }),
        Change::Pod(delta) => waiting_for_end(world, delta).into_iter().collect(),
        _ => Vec::new(),
    }
}

/// A Recreate deployment goes on when the last old pod ends.
fn waiting_for_end(world: &World, delta: &Delta<Pod>) -> Option<ObjectKey> {
    if delta.new.as_ref().is_some_and(|pod| !is_terminated(pod)) {
        return None;
    }
    let set = world.replica_sets.find(&controller_key::<ReplicaSet>(&delta.latest().metadata)?)?;
    let deployment = world.deployments.find(&controller_key::<Deployment>(&set.metadata)?)?;
    strategy::is_recreate(&deployment).then(|| key_of(&deployment.metadata))
}
