//! daemonset: one pod on every node that fits.
//!
//! In: daemon sets, their pods and revisions, nodes. Out: pods bound to their node by affinity, so that the scheduler has the last
//! word; revisions of the template; rolling updates within maxUnavailable or maxSurge; status.

mod backoff;
mod nodes;
mod plan;
mod rollout;
mod status;

use balsa_client::ObjectKey;
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::{Change, Delta, World};
use balsa_machinery::labels::matches;
use k8s_openapi::api::apps::v1::DaemonSet;
use k8s_openapi::api::core::v1::Node;

use super::claim::claimants;
pub use plan::plan;

pub const CONTROLLER: Controller =
    Controller { name: "daemonset-controller", workers: 2, keys: &keys, plan: &plan };

fn keys(world: &World, change: &Change) -> Vec<ObjectKey> {
    match change {
        Change::DaemonSet(delta) => vec![delta.key()],
        Change::ControllerRevision(delta) => delta.controllers::<DaemonSet>(),
        Change::Pod(delta) => claimants(&world.daemon_sets, delta, |set, pod| {
            matches(&set.spec.selector, pod.metadata.labels.as_ref())
        }),
        Change::Node(delta) if matters(delta) => world.daemon_sets.keys(),
        _ => Vec::new(),
    }
}

/// A heartbeat changes nothing about who fits.
fn matters(delta: &Delta<Node>) -> bool {
    match (&delta.old, &delta.new) {
        (Some(old), Some(new)) => old.spec != new.spec || old.metadata.labels != new.metadata.labels,
        _ => true,
    }
}
