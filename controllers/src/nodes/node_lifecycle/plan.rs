//! Plans one node.

use std::sync::Arc;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{api_time, is_deleting, time_until};
use balsa_controller_runtime::pod::is_ready;
use balsa_controller_runtime::reconcile::questions::IfUnchanged;
use balsa_controller_runtime::reconcile::world::action::{Action, Severity, patch_conditions};
use balsa_controller_runtime::reconcile::world::{NODE, World};
use balsa_controller_runtime::target::Target;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Node, Pod};
use serde_json::json;

use super::zones::{self, Eviction};
use super::{conditions, taints};

pub fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let Some(node) = world.nodes.find(key) else { return Vec::new() };
    if is_deleting(&node.metadata) {
        return Vec::new();
    }
    let mut actions = Vec::new();
    match time_until(silent_at(world, key, now), now) {
        Some(after) => actions.push(Action::LookAgain { after }),
        None => match silence(&node, key, now) {
            writes if writes.is_empty() => {}
            // The taints follow from the conditions just written, and are guarded by the same resourceVersion.
            writes => return unless_renewed(world, key, writes),
        },
    }
    let is_lost = conditions::ready(&node).is_some_and(|ready| ready.status != "True");
    let evicts = is_lost
        && match zones::eviction(world, &node, now) {
            Eviction::Now => true,
            Eviction::Never => false,
            Eviction::After(after) => {
                actions.push(Action::LookAgain { after });
                false
            }
            Eviction::Unknown(turn) => {
                actions.push(Action::ask(turn));
                return actions;
            }
        };
    if let Some(taints) = taints::corrected(&node, evicts, now) {
        actions.push(Action::patch(&*node, json!({ "spec": { "taints": taints } })));
    }
    if conditions::ready(&node).is_some_and(|ready| ready.status == "Unknown") {
        let pods = world.pods.by_index(NODE, &key.name);
        actions.extend(pods.iter().filter(|pod| is_ready(pod)).map(|pod| not_ready(pod, now)));
    }
    actions
}

/// When the node counts as silent if nothing more is heard. A node without a lease speaks by its status.
fn silent_at(world: &World, key: &ObjectKey, now: Timestamp) -> Timestamp {
    let lease = world.leases.changed_at("kube-node-lease", &key.name);
    let heard_at = lease.or_else(|| world.nodes.changed_at("", &key.name)).unwrap_or(now);
    let is_starting = world.nodes.find(key).is_some_and(|node| conditions::ready(&node).is_none());
    let settings = &world.settings;
    let grace =
        if is_starting { settings.node_startup_grace_period } else { settings.node_monitor_grace_period };
    heard_at.saturating_add(grace).unwrap_or(Timestamp::MAX)
}

/// A stalled watch of leases must not make every node look lost.
fn unless_renewed(world: &World, key: &ObjectKey, then: Vec<Action>) -> Vec<Action> {
    match world.leases.get("kube-node-lease", &key.name) {
        Some(lease) => vec![Action::ask(IfUnchanged { target: Target::exactly(&*lease), then })],
        None => then,
    }
}

fn silence(node: &Node, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let Some(status) = conditions::silenced(node, now) else { return Vec::new() };
    let was_ready = conditions::ready(node).is_some_and(|ready| ready.status == "True");
    let mut actions = vec![Action::update_status(Node { status: Some(status), ..node.clone() })];
    if was_ready {
        let message = format!("Node {} status is now: NodeNotReady", key.name);
        actions.push(Action::note(node, Severity::Normal, "NodeNotReady", message));
    }
    actions
}

/// Nobody can say that a pod of a silent node serves.
fn not_ready(pod: &Arc<Pod>, now: Timestamp) -> Action {
    let mut pod = (**pod).clone();
    let conditions = pod.status.iter_mut().flat_map(|status| status.conditions.iter_mut().flatten());
    for condition in conditions.filter(|condition| condition.type_ == "Ready") {
        condition.status = "False".to_owned();
        condition.last_transition_time = Some(api_time(now));
    }
    patch_conditions(&pod)
}
