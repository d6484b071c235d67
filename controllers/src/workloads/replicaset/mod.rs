//! replicaset: keeps the wanted number of pods of one template. Replication controllers are the same under an older name.
//!
//! In: sets and pods. Out: pods created (slow start) or deleted ([`rank`] chooses), adopted or released; the set's status.

mod plan;
mod pod_set;
pub(crate) mod rank;
#[cfg(test)]
mod rank_test;
mod status;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{key_of, uid_of};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::{Change, Delta, World};
use balsa_machinery::labels::matches;
use k8s_openapi::api::apps::v1::ReplicaSet;
use k8s_openapi::api::core::v1::{Pod, ReplicationController};

use super::claim::claimants;
use plan::plan;
use pod_set::PodSet;
pub use status::{REPLICA_FAILURE, nonzero};

pub const CONTROLLER: Controller = Controller {
    name: "replicaset-controller",
    workers: 5,
    keys: &|world, change| match change {
        Change::ReplicaSet(delta) => of_set(world, delta),
        Change::Pod(delta) => of_pod::<ReplicaSet>(world, delta),
        _ => Vec::new(),
    },
    plan: &plan::<ReplicaSet>,
};

pub const REPLICATION_CONTROLLER: Controller = Controller {
    name: "replicationcontroller-controller",
    workers: 5,
    keys: &|world, change| match change {
        Change::ReplicationController(delta) => of_set(world, delta),
        Change::Pod(delta) => of_pod::<ReplicationController>(world, delta),
        _ => Vec::new(),
    },
    plan: &plan::<ReplicationController>,
};

fn of_set<K: PodSet>(world: &World, delta: &Delta<K>) -> Vec<ObjectKey> {
    let meta = delta.latest().metadata();
    if delta.new.is_none() {
        world.findings.set_create_failure(uid_of(meta), None);
    }
    vec![key_of(meta)]
}

fn of_pod<K: PodSet>(world: &World, delta: &Delta<Pod>) -> Vec<ObjectKey> {
    claimants(K::table(world), delta, |set, pod| {
        set.selector().is_some_and(|selector| matches(&selector, pod.metadata.labels.as_ref()))
    })
}
