//! local-volume-provisioner, which stock lacks: gives claims a folder on the node that the scheduler chose.
//!
//! The key is a node's name. The node agent makes and deletes the folders, and talks to this controller through annotations
//! of its Node object, which `docs/reference/node.md` lists. Nothing is written unless a StorageClass or a volume names [`PROVISIONER`].

mod capacity;
mod pool;
mod provision;
mod reclaim;

use balsa_client::ObjectKey;
pub use balsa_controller_runtime::names::LOCAL_PROVISIONER as PROVISIONER;
use balsa_controller_runtime::object::annotation;
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::{Change, Delta, World};
use balsa_controller_runtime::volume::ON_NODE;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Node;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

use pool::Pool;

pub const CONTROLLER: Controller =
    Controller { name: "local-volume-provisioner-controller", workers: 2, keys: &keys, plan: &plan };

const SELECTED_NODE: &str = "volume.kubernetes.io/selected-node";
/// Keeps a volume until its data is reclaimed, also when the volume is deleted before its claim.
const FINALIZER: &str = "volumes.balsa.local/reclaim";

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
        Change::Node(delta) if has_news(delta) => vec![delta.key()],
        Change::StorageClass(delta) if delta.states().any(|class| class.provisioner == PROVISIONER) => {
            world.nodes.keys()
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
