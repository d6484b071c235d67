//! podgroup-protection: a deleted PodGroup stays until all its pods have ended. The API server adds the finalizer.

use balsa_client::ObjectKey;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;

use crate::action::Action;
use crate::driver::Controller;
use crate::finalizer::{released, waits};
use crate::object::{key_of, namespace_of};
use crate::pod::is_terminated;
use crate::world::{Change, POD_GROUP, World};

pub const CONTROLLER: Controller =
    Controller { name: "podgroup-protection-controller", workers: 1, keys, plan };

const FINALIZER: &str = "scheduling.k8s.io/podgroup-protection";

pub(crate) fn group_of(pod: &Pod) -> Option<ObjectKey> {
    let name = pod.spec.as_ref()?.scheduling_group.as_ref()?.pod_group_name.as_ref()?;
    Some(ObjectKey::new(namespace_of(&pod.metadata), name))
}

fn keys(_: &World, change: &Change) -> Vec<ObjectKey> {
    match change {
        Change::PodGroup(delta) => vec![key_of(&delta.latest().metadata)],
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
