//! local-volume-provisioner, which stock lacks: gives claims a folder on the node that the scheduler chose.
//!
//! The key is a node's name. The node agent makes and deletes the folders, and talks to this controller through annotations
//! of its Node object, which `docs/node.md` lists. Nothing is written unless a StorageClass or a volume names [`PROVISIONER`].

mod capacity;
mod pool;
mod provision;
mod reclaim;

use balsa_client::ObjectKey;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Node, PersistentVolume};
use k8s_openapi::api::storage::v1::CSIStorageCapacity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

use crate::action::Action;
use crate::driver::Controller;
use crate::object::{annotation, key_of};
use crate::world::{Change, Delta, World};
use pool::Pool;

pub const CONTROLLER: Controller =
    Controller { name: "local-volume-provisioner-controller", workers: 2, keys, plan };

pub const PROVISIONER: &str = "volumes.balsa.local";
/// Names the node of a volume or a capacity that this controller made.
const ON_NODE: &str = "volumes.balsa.local/node";
const SELECTED_NODE: &str = "volume.kubernetes.io/selected-node";
/// Keeps a volume until its data is reclaimed, also when the volume is deleted before its claim.
const FINALIZER: &str = "volumes.balsa.local/reclaim";
const CAPACITY_NAMESPACE: &str = "kube-system";

pub fn node_of_volume(volume: &PersistentVolume) -> Vec<String> {
    annotation(&volume.metadata, ON_NODE).map(str::to_owned).into_iter().collect()
}

pub fn node_of_capacity(capacity: &CSIStorageCapacity) -> Vec<String> {
    let is_ours = capacity.metadata.namespace.as_deref() == Some(CAPACITY_NAMESPACE);
    annotation(&capacity.metadata, ON_NODE).filter(|_| is_ours).map(str::to_owned).into_iter().collect()
}

fn keys(world: &World, change: &Change) -> Vec<ObjectKey> {
    let named = |meta: &ObjectMeta| {
        annotation(meta, ON_NODE).map(|node| ObjectKey::new("", node)).into_iter().collect()
    };
    match change {
        Change::PersistentVolumeClaim(delta) => {
            Vec::from_iter(provision::waits_on(delta.latest()).map(|node| ObjectKey::new("", node)))
        }
        Change::PersistentVolume(delta) => named(&delta.latest().metadata),
        Change::CSIStorageCapacity(delta) => named(&delta.latest().metadata),
        Change::Node(delta) if has_news(delta) => vec![key_of(&delta.latest().metadata)],
        Change::StorageClass(delta) if delta.states().any(|class| class.provisioner == PROVISIONER) => {
            world.nodes.list().iter().map(|node| key_of(&node.metadata)).collect()
        }
        _ => Vec::new(),
    }
}

fn has_news(delta: &Delta<Node>) -> bool {
    let (Some(old), Some(new)) = (&delta.old, &delta.new) else { return true };
    old.metadata.annotations != new.metadata.annotations || old.metadata.labels != new.metadata.labels
}

fn plan(world: &World, key: &ObjectKey, _: Timestamp) -> Vec<Action> {
    let node = world.nodes.find(key);
    let mut pool = node.as_deref().and_then(|node| Pool::of(world, node));
    let mut actions = reclaim::plan(world, &key.name, node.as_deref());
    actions.extend(capacity::plan(world, &key.name, pool.as_ref()));
    actions.extend(provision::plan(world, &key.name, pool.as_mut()));
    actions
}
