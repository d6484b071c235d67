//! ttl: tells kubelets how long they may cache Secrets and ConfigMaps. The larger the cluster, the longer.

use std::ops::RangeInclusive;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::annotation;
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::{Change, World};
use balsa_controller_runtime::target::Target;
use jiff::Timestamp;
use serde_json::json;

pub const CONTROLLER: Controller =
    Controller { name: "ttl-controller", workers: 5, keys: &keys, plan: &plan };

const TTL: &str = "node.alpha.kubernetes.io/ttl";

/// Nodes and seconds. The ranges overlap, so that a node which comes and goes does not rewrite all others.
const STEPS: [(RangeInclusive<usize>, &str); 5] =
    [(0..=100, "0"), (90..=500, "15"), (450..=1000, "30"), (900..=2000, "60"), (1800..=usize::MAX, "300")];

/// Each node follows a new size with its next status report, which spreads the writes.
fn keys(_: &World, change: &Change) -> Vec<ObjectKey> {
    let Change::Node(delta) = change else { return Vec::new() };
    vec![delta.key()]
}

fn plan(world: &World, key: &ObjectKey, _: Timestamp) -> Vec<Action> {
    let Some(node) = world.nodes.find(key) else { return Vec::new() };
    let size = world.nodes.len();
    let fitting: Vec<_> =
        STEPS.into_iter().filter(|(sizes, _)| sizes.contains(&size)).map(|(_, seconds)| seconds).collect();
    if annotation(&node.metadata, TTL).is_some_and(|seconds| fitting.contains(&seconds)) {
        return Vec::new();
    }
    let patch = json!({ "metadata": { "annotations": { TTL: fitting[0] } } });
    vec![Action::Patch { target: Target::of(&*node), subresource: "", patch }]
}
