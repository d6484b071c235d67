//! podgroup-protection: a deleted PodGroup stays until all its pods have ended. The API server adds the finalizer.

use balsa_client::ObjectKey;
use balsa_controller_runtime::pod::{group_of, is_terminated};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::{Change, POD_GROUP, World};
use jiff::Timestamp;

use crate::finalizer::{released, waits};

pub const CONTROLLER: Controller =
    Controller { name: "podgroup-protection-controller", workers: 1, keys: &keys, plan: &plan };

const FINALIZER: &str = "scheduling.k8s.io/podgroup-protection";

fn keys(_: &World, change: &Change) -> Vec<ObjectKey> {
    match change {
        Change::PodGroup(delta) => vec![delta.key()],
        Change::Pod(delta) => delta.states().filter_map(group_of).collect(),
        _ => Vec::new(),
    }
}

fn plan(world: &World, key: &ObjectKey, _: Timestamp) -> Vec<Action> {
    let Some(group) = world.pod_groups.find(key).filter(|group| waits(&**group, FINALIZER)) else {
        return Vec::new();
    };
    let is_unused = world.pods.by_index(POD_GROUP, &key.to_string()).iter().all(|pod| is_terminated(pod));
    if is_unused { vec![released(&*group, FINALIZER)] } else { Vec::new() }
}
