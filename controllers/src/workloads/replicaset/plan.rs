//! Plans one set: status first, since it tells what the plan was made on, then pods.

use std::sync::Arc;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{controller_of, is_deleting, namespace_of, uid_of};
use balsa_controller_runtime::pod::{is_active, is_terminated};
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::{OWNER, World, owned_by};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;

use super::pod_set::PodSet;
use super::{rank, status};
use crate::limits::BURST_REPLICAS;
use crate::workloads::claim::claim;
use crate::workloads::template::{create_pod, delete_pod, pod_from};

pub fn plan<K: PodSet>(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let Some(set) = K::table(world).find(key) else { return Vec::new() };
    let Some(selector) = set.selector() else { return Vec::new() };
    let claim = claim(&*set, &selector, &world.pods);
    let terminating =
        claim.owned.iter().filter(|pod| is_deleting(&pod.metadata) && !is_terminated(pod)).count();
    let pods: Vec<_> = claim.owned.into_iter().filter(|pod| is_active(pod)).collect();
    let mut actions = claim.actions;
    let lacks_pods = (pods.len() as i32) < set.replicas();
    let failure = world.findings.create_failure(uid_of(set.metadata())).filter(|_| lacks_pods);
    actions.extend(status::plan(&*set, &pods, terminating, failure, now));
    if !is_deleting(set.metadata()) {
        actions.extend(scale(world, &*set, &pods));
    }
    actions
}

fn scale<K: PodSet>(world: &World, set: &K, pods: &[Arc<Pod>]) -> Vec<Action> {
    let wanted = usize::try_from(set.replicas()).unwrap_or(0);
    if pods.len() < wanted {
        let missing = (wanted - pods.len()).min(BURST_REPLICAS);
        let template = set.template();
        return (0..missing).map(|_| create_pod(set, pod_from(set, &template))).collect();
    }
    let surplus = (pods.len() - wanted).min(BURST_REPLICAS);
    if surplus == 0 {
        return Vec::new();
    }
    let doomed = rank::worst(pods, &related_pods(world, set, pods), surplus);
    doomed.iter().map(|pod| delete_pod(set, pod)).collect()
}

/// Active pods of all sets with the same owner: during a rollout, old and new pods share nodes.
fn related_pods<K: PodSet>(world: &World, set: &K, own: &[Arc<Pod>]) -> Vec<Arc<Pod>> {
    let Some(owner) = controller_of(set.metadata()) else { return own.to_vec() };
    let namespace = namespace_of(set.metadata());
    let siblings = K::table(world).in_namespace(namespace);
    let siblings = siblings
        .iter()
        .filter(|sibling| controller_of(sibling.metadata()).is_some_and(|other| other.uid == owner.uid));
    let uids = siblings.map(|sibling| uid_of(sibling.metadata()));
    let pods = uids.flat_map(|uid| world.pods.by_index(OWNER, &owned_by(namespace, uid)));
    pods.filter(|pod| is_active(pod)).collect()
}
