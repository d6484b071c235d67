//! node-ipam: cuts a pod network for each node out of the cluster's.
//!
//! A node's network cannot be changed, and no write can be guarded by other nodes. So it takes two writes, each guarded by the
//! node's resourceVersion: the first proposes a network in an annotation, and the second assigns it if no other node has or
//! proposes it. A watch is ordered, so a cache that shows a proposal also shows every earlier one. No network is therefore given
//! twice, even with two leaders, stale caches or lost answers.

mod plan;

use std::sync::Arc;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::key_of;
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::{Change, World};
use k8s_openapi::api::core::v1::Node;

pub use plan::plan;

pub const CONTROLLER: Controller =
    Controller { name: "node-ipam-controller", workers: 1, keys: &keys, plan: &plan };

fn keys(world: &World, change: &Change) -> Vec<ObjectKey> {
    let Change::Node(delta) = change else { return Vec::new() };
    // A list may show a node that was deleted and registered again as one change.
    let held = |node: &Option<Arc<Node>>| node.as_deref().map(plan::held).unwrap_or_default();
    let (before, after) = (held(&delta.old), held(&delta.new));
    if before.iter().all(|network| after.contains(network)) {
        return vec![delta.key()];
    }
    // A network came free: those that found none try again.
    let without = world.nodes.list().into_iter().filter(|node| plan::networks(node).is_empty());
    without.map(|node| key_of(&node.metadata)).collect()
}
