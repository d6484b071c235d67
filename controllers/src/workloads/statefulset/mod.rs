//! statefulset: pods with names, numbers and claims of their own, one after the other.
//!
//! In: stateful sets, their pods, claims and revisions. Out: a pod for each ordinal, made and removed in order or all at once; a claim
//! for each of its volumes, kept or given away with it as the retention policy says; rolling updates from the last ordinal down
//! to the partition. Source: Kubernetes 1.36, the StatefulSet controller (behaviour).

mod claims;
mod identity;
mod plan;
mod status;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{key_of, name_of, namespace_of};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::{Change, World};
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::PersistentVolumeClaim;

use super::claim::claimants;
pub use plan::plan;

pub const CONTROLLER: Controller =
    Controller { name: "statefulset-controller", workers: 5, keys: &keys, plan: &plan };

fn keys(world: &World, change: &Change) -> Vec<ObjectKey> {
    match change {
        Change::StatefulSet(delta) => vec![delta.key()],
        Change::ControllerRevision(delta) => delta.controllers::<StatefulSet>(),
        Change::Pod(delta) => claimants(&world.stateful_sets, delta, identity::belongs),
        Change::PersistentVolumeClaim(delta) => made_for(world, delta.latest()),
        _ => Vec::new(),
    }
}

/// The set that a claim's name leads to.
fn made_for(world: &World, claim: &PersistentVolumeClaim) -> Vec<ObjectKey> {
    let name = name_of(&claim.metadata);
    let sets = world.stateful_sets.in_namespace(namespace_of(&claim.metadata));
    let is_for = |set: &StatefulSet| {
        let templates = set.spec.volume_claim_templates.iter().flatten();
        templates.map(|template| name_of(&template.metadata)).any(|template| {
            let rest = name.strip_prefix(template).and_then(|rest| rest.strip_prefix('-'));
            rest.is_some_and(|pod| identity::ordinal_of(name_of(&set.metadata), pod).is_some())
        })
    };
    sets.iter().filter(|set| is_for(set)).map(|set| key_of(&set.metadata)).collect()
}
