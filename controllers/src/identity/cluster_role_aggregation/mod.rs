//! clusterrole-aggregation: a role with an aggregation rule has the rules of all roles that it selects.

mod plan;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{key_of, name_of};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::{Change, World};

pub use plan::plan;

pub const CONTROLLER: Controller =
    Controller { name: "clusterrole-aggregation-controller", workers: 1, keys: &keys, plan: &plan };

fn keys(world: &World, change: &Change) -> Vec<ObjectKey> {
    let Change::ClusterRole(delta) = change else { return Vec::new() };
    let aggregating = world.cluster_roles.list().into_iter().filter(|role| {
        role.metadata.name.as_deref() == Some(name_of(&delta.latest().metadata))
            || delta.states().any(|state| plan::selects(role, state))
    });
    aggregating.filter(|role| role.aggregation_rule.is_some()).map(|role| key_of(&role.metadata)).collect()
}
