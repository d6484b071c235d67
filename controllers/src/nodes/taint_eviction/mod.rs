//! taint-eviction: pods leave a node whose NoExecute taints they do not tolerate, when their tolerationSeconds are over.

mod plan;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{key_of, name_of};
use balsa_controller_runtime::pod::node_name;
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::{Change, Delta, NODE, World};
use balsa_machinery::taint::NO_EXECUTE;
use k8s_openapi::api::core::v1::Node;

pub use plan::plan;

pub const CONTROLLER: Controller =
    Controller { name: "taint-eviction-controller", workers: 8, keys: &keys, plan: &plan };

fn keys(world: &World, change: &Change) -> Vec<ObjectKey> {
    match change {
        Change::Pod(delta) => {
            let pod = delta.latest();
            let node = world.nodes.get("", node_name(pod));
            if node.is_some_and(|node| has_no_execute(&node)) {
                vec![key_of(&pod.metadata)]
            } else {
                Vec::new()
            }
        }
        // The removal of a taint counts too, since it ends the time that was counted for it.
        Change::Node(delta) if delta.states().any(has_no_execute) && changes_spec(delta) => {
            let pods = world.pods.by_index(NODE, name_of(&delta.latest().metadata));
            pods.iter().map(|pod| key_of(&pod.metadata)).collect()
        }
        _ => Vec::new(),
    }
}

fn changes_spec(delta: &Delta<Node>) -> bool {
    delta.old.as_ref().is_none_or(|old| old.spec != delta.latest().spec)
}

fn has_no_execute(node: &Node) -> bool {
    let taints = node.spec.as_ref().and_then(|spec| spec.taints.as_ref());
    taints.into_iter().flatten().any(|taint| taint.effect == NO_EXECUTE)
}
