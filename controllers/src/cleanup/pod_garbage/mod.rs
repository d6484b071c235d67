//! pod-garbage-collector: finished pods above the threshold, pods of nodes that are gone, terminating pods that never had one
//! or whose node is out of service.
//!
//! Keys are nodes, with the empty name for pods without one. One more key stands for all finished pods.

mod node_exists;
mod plan;

use balsa_client::ObjectKey;
use balsa_controller_runtime::node::is_out_of_service;
use balsa_controller_runtime::object::{is_deleting, key_of, name_of};
use balsa_controller_runtime::pod::{is_terminated, node_name};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::{Change, World};

pub use plan::plan;

pub const CONTROLLER: Controller =
    Controller { name: "pod-garbage-collector-controller", workers: 1, keys: &keys, plan: &plan };

/// The key of the finished pods. No node's key has a namespace.
fn finished() -> ObjectKey {
    ObjectKey::new("pods", "finished")
}

fn keys(world: &World, change: &Change) -> Vec<ObjectKey> {
    match change {
        Change::Node(delta) => {
            let meta = &delta.latest().metadata;
            if delta.new.is_some() {
                world.findings.forget_node(name_of(meta));
            }
            delta.new.as_deref().is_none_or(is_out_of_service).then(|| key_of(meta)).into_iter().collect()
        }
        Change::Pod(delta) => {
            let Some(pod) = delta.new.as_ref().filter(|pod| !plan::is_collected(pod)) else {
                return Vec::new();
            };
            let node = node_name(pod);
            let homeless = if node.is_empty() {
                is_deleting(&pod.metadata)
            } else {
                world.nodes.get("", node).is_none_or(|node| is_out_of_service(&node))
            };
            homeless
                .then(|| ObjectKey::new("", node))
                .into_iter()
                .chain(is_terminated(pod).then(finished))
                .collect()
        }
        _ => Vec::new(),
    }
}
