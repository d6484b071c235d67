//! node-lifecycle: notices silent nodes and taints nodes by their conditions.
//!
//! In: nodes and their leases; silence is measured by when *we* last saw the lease change. Out: conditions turned Unknown, taints,
//! pods of a silent node marked not ready. `zones` says how many nodes may lose their pods; which pods go because of a taint, and
//! when, is `taint_eviction`'s.

mod conditions;
mod plan;
mod taints;
mod turn;
mod zones;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{key_of, name_of, uid_of};
use balsa_controller_runtime::pod::{is_ready, node_name};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::{Change, Delta, UNREADY, World};
use k8s_openapi::api::core::v1::Node;

pub use plan::plan;

pub const CONTROLLER: Controller =
    Controller { name: "node-lifecycle-controller", workers: 4, keys: &keys, plan: &plan };

/// Keys are nodes. A lease wakes its node only when the node counts as silent; otherwise the time set for its silence does.
fn keys(world: &World, change: &Change) -> Vec<ObjectKey> {
    let name = match change {
        Change::Node(delta) => {
            let mut keys = if zones::matters(delta) { judge_zones(world, delta) } else { Vec::new() };
            keys.push(delta.key());
            return keys;
        }
        Change::Lease(delta) if delta.old.is_none() || delta.new.is_none() => {
            name_of(&delta.latest().metadata)
        }
        Change::Pod(delta) => match &delta.new {
            Some(pod) if is_ready(pod) && is_silent(world, node_name(pod)) => node_name(pod),
            _ => return Vec::new(),
        },
        _ => return Vec::new(),
    };
    vec![ObjectKey::new("", name)]
}

/// When zones fare differently than before, every node that is not Ready looks again.
fn judge_zones(world: &World, delta: &Delta<Node>) -> Vec<ObjectKey> {
    if delta.new.as_ref().is_none_or(|node| zones::is_ready(node)) {
        world.findings.forget_turn(uid_of(&delta.latest().metadata));
    }
    // While all nodes are Ready no zone is disrupted, and a node that joins need not count the others.
    let nodes = if world.nodes.count(UNREADY, "") == 0 { Vec::new() } else { world.nodes.list() };
    if !world.findings.set_disruption(zones::disruption(&nodes, &world.settings)) {
        return Vec::new();
    }
    let lost = nodes.iter().filter(|node| !zones::is_ready(node));
    lost.map(|node| key_of(&node.metadata)).collect()
}

fn is_silent(world: &World, name: &str) -> bool {
    let node = world.nodes.get("", name);
    node.is_some_and(|node| conditions::ready(&node).is_some_and(|ready| ready.status == "Unknown"))
}
