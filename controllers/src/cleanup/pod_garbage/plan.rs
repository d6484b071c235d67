//! Plans the deletion of one node's garbage pods, or of the finished pods above the threshold.

use std::sync::Arc;

use balsa_client::ObjectKey;
use balsa_controller_runtime::node::{is_out_of_service, is_ready};
use balsa_controller_runtime::object::{created_at, is_deleting, name_of, plus_seconds, time_until};
use balsa_controller_runtime::pod::{disrupted, is_terminated};
use balsa_controller_runtime::reconcile::questions::IfGone;
use balsa_controller_runtime::reconcile::world::action::{Action, patch_conditions};
use balsa_controller_runtime::reconcile::world::{ENDED, NODE, World};
use balsa_controller_runtime::target::{Deletion, Target};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Node, Pod};

use super::node_exists::NodeExists;

/// A node that is missed may only be late, or come back: its pods wait this long (stock: quarantineTime).
const NODE_MISSED_SECONDS: i64 = 40;
/// A collection goes this far below the threshold, so that the finished pods are not sorted again for each pod that ends.
const SLACK_PERCENT: usize = 1;

pub fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    if *key == super::finished() {
        return finished_surplus(world);
    }
    let mut pods = world.pods.by_index(NODE, &key.name);
    pods.retain(|pod| !is_collected(pod));
    let terminating = pods.iter().filter(|pod| is_deleting(&pod.metadata));
    match world.nodes.find(key) {
        None if key.name.is_empty() => vec![Action::apart(terminating.map(|pod| stranded(pod)))],
        None if !pods.is_empty() => vec![of_missed_node(world, key, &pods, now)],
        Some(node) if is_out_of_service(&node) && !is_ready(&node) => {
            vec![Action::apart(terminating.map(|pod| stranded(pod)))]
        }
        _ => Vec::new(),
    }
}

/// Only its finalizers hold such a pod, and other controllers remove those. A Job may wait for the final phase to do so.
pub fn is_collected(pod: &Pod) -> bool {
    is_terminated(pod) && is_deleting(&pod.metadata) && pod.metadata.deletion_grace_period_seconds == Some(0)
}

/// Deletes the oldest finished pods above the threshold; 0 keeps all.
fn finished_surplus(world: &World) -> Vec<Action> {
    let threshold = world.settings.terminated_pod_gc_threshold;
    if threshold == 0 || world.pods.count(ENDED, "") <= threshold {
        return Vec::new();
    }
    let mut pods = world.pods.by_index(ENDED, "");
    pods.sort_by_cached_key(|pod| (created_at(&pod.metadata), name_of(&pod.metadata).to_owned()));
    pods.truncate(pods.len().saturating_sub(threshold - threshold / 100 * SLACK_PERCENT));
    pods.iter().map(|pod| force_delete(pod)).collect()
}

fn of_missed_node(world: &World, node: &ObjectKey, pods: &[Arc<Pod>], now: Timestamp) -> Action {
    let look_up = || Action::ask(NodeExists(node.name.clone()));
    let Some(finding) = world.findings.node(&node.name) else { return look_up() };
    match time_until(plus_seconds(finding.at, NODE_MISSED_SECONDS), now) {
        Some(after) => Action::LookAgain { after },
        None if finding.exists => look_up(),
        // The node may have come back while its watch lags.
        None => Action::ask(IfGone {
            target: Target::named::<Node>(node.clone(), ""),
            then: vec![Action::apart(pods.iter().map(|pod| lost(pod, now)))],
        }),
    }
}

/// The condition tells the pod's owner that the pod did not fail by itself.
fn lost(pod: &Pod, now: Timestamp) -> Vec<Action> {
    let failed = disrupted(pod, "DeletionByPodGC", "PodGC: node no longer exists", true, now);
    vec![patch_conditions(&failed), force_delete(pod)]
}

/// The pod is terminating, and no kubelet will ever report its end.
fn stranded(pod: &Pod) -> Vec<Action> {
    if is_terminated(pod) {
        return vec![force_delete(pod)];
    }
    let mut failed = pod.clone();
    failed.status.get_or_insert_default().phase = Some("Failed".to_owned());
    vec![patch_conditions(&failed), force_delete(pod)]
}

/// Nobody is left who could stop it gracefully.
fn force_delete(pod: &Pod) -> Action {
    let options = Deletion { grace_seconds: Some(0), propagation: None };
    Action::Delete { target: Target::of(pod), options, announce: None }
}
