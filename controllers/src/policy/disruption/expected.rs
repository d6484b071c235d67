//! How many pods a budget expects, and how many of them must be healthy.
//!
//! `minAvailable` as a number is compared with the pods that are there. Everything else is relative to what the pods' owners want:
//! the sum of their scales, each owner once.

use std::collections::BTreeMap;
use std::sync::Arc;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{controller_key, controller_of, name_of, namespace_of, uid_of};
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::{ScaleFinding, World};
use balsa_controller_runtime::target::OwnerId;
use jiff::Timestamp;
use k8s_openapi::api::apps::v1::{Deployment, ReplicaSet, StatefulSet};
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use super::scale::ScaleOf;
use crate::limits::SCALE_RETRY;
use crate::percent::scaled;

#[derive(Debug, Default, PartialEq)]
pub struct Expected {
    pub pods: i32,
    pub healthy: i32,
    /// Some pods have no owner, so that nobody says how many there should be.
    pub has_unmanaged: bool,
}

/// Why the expected number is not known.
pub enum Unknown {
    Unasked(Vec<Action>),
    Failed(String),
}

pub fn expected(
    world: &World,
    budget: &PodDisruptionBudget,
    pods: &[Arc<Pod>],
    now: Timestamp,
) -> Result<Expected, Unknown> {
    let spec = budget.spec.clone().unwrap_or_default();
    match (spec.max_unavailable, spec.min_available) {
        (Some(most), _) => {
            let expected = scale_of_owners(world, pods, now)?;
            let healthy = expected.pods.saturating_sub(scaled(Some(&most), expected.pods, true)).max(0);
            Ok(Expected { healthy, ..expected })
        }
        (None, Some(IntOrString::Int(healthy))) => {
            let pods = i32::try_from(pods.len()).unwrap_or(i32::MAX);
            Ok(Expected { pods, healthy, has_unmanaged: false })
        }
        (None, Some(share)) => {
            let expected = scale_of_owners(world, pods, now)?;
            Ok(Expected { healthy: scaled(Some(&share), expected.pods, true), ..expected })
        }
        (None, None) => Ok(Expected::default()),
    }
}

fn scale_of_owners(world: &World, pods: &[Arc<Pod>], now: Timestamp) -> Result<Expected, Unknown> {
    let mut scales: BTreeMap<String, i32> = BTreeMap::new();
    let mut look_ups: BTreeMap<&str, Action> = BTreeMap::new();
    let mut has_unmanaged = false;
    for pod in pods {
        let Some(owner) = controller_of(&pod.metadata) else {
            has_unmanaged = true;
            continue;
        };
        if let Some((uid, scale)) = tabled_scale(world, pod) {
            scales.insert(uid, scale);
            continue;
        }
        match world.findings.scale(&owner.uid).filter(|finding| is_of_use(finding, now)) {
            None => drop(look_ups.insert(&owner.uid, look_up(pod, owner))),
            Some(finding) => match finding.replicas {
                Ok(Some(scale)) => drop(scales.insert(owner.uid.clone(), scale)),
                Ok(None) => {
                    let name = name_of(&pod.metadata);
                    return Err(Unknown::Failed(format!("found no controllers for pod \"{name}\"")));
                }
                Err(why) => return Err(Unknown::Failed(why)),
            },
        }
    }
    if !look_ups.is_empty() {
        return Err(Unknown::Unasked(look_ups.into_values().collect()));
    }
    let pods = scales.values().fold(0, |sum: i32, scale| sum.saturating_add(*scale));
    Ok(Expected { pods, healthy: 0, has_unmanaged })
}

/// A failure is believed for a while only.
fn is_of_use(finding: &ScaleFinding, now: Timestamp) -> bool {
    finding.replicas.is_ok() || finding.at.saturating_add(SCALE_RETRY).is_ok_and(|end| now < end)
}

/// Uid and scale of the workload behind the pod, if a table shows it: of a replica set of a deployment, the deployment's.
fn tabled_scale(world: &World, pod: &Pod) -> Option<(String, i32)> {
    let owner = controller_of(&pod.metadata)?;
    if let Some(key) = controller_key::<StatefulSet>(&pod.metadata) {
        let set = world.stateful_sets.find(&key).filter(|set| uid_of(&set.metadata) == owner.uid)?;
        return Some((owner.uid.clone(), set.spec.replicas.unwrap_or(1)));
    }
    let key = controller_key::<ReplicaSet>(&pod.metadata)?;
    let set = world.replica_sets.find(&key).filter(|set| uid_of(&set.metadata) == owner.uid)?;
    let Some(above) = controller_of(&set.metadata) else {
        return Some((owner.uid.clone(), set.spec.replicas.unwrap_or(1)));
    };
    let Some(key) = controller_key::<Deployment>(&set.metadata) else {
        return Some((owner.uid.clone(), set.spec.replicas.unwrap_or(1)));
    };
    let deployment = world.deployments.find(&key).filter(|one| uid_of(&one.metadata) == above.uid)?;
    Some((above.uid.clone(), deployment.spec.replicas.unwrap_or(1)))
}

fn look_up(pod: &Pod, owner: &OwnerReference) -> Action {
    Action::ask(ScaleOf(OwnerId {
        api_version: owner.api_version.clone(),
        kind: owner.kind.clone(),
        key: ObjectKey::new(namespace_of(&pod.metadata), &owner.name),
        uid: owner.uid.clone(),
    }))
}
