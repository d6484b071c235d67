//! A claim stays while a pod that has a node names it.
//!
//! A pod that the table lacks may exist all the same, and its data would be lost: before the claim is let go, the apiserver itself
//! is asked. Pods that get a node later do not start, since the claim is being deleted.

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{controller_of, is_deleting, key_of, name_of, namespace_of, uid_of};
use balsa_controller_runtime::pod::{names_of_claims, node_name};
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::ask::{Answer, Outside, Question};
use balsa_controller_runtime::reconcile::world::findings::Existence;
use balsa_controller_runtime::reconcile::world::{CLAIM, Change, World};
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};

use crate::finalizer::{adopted, released, waits};

const FINALIZER: &str = "kubernetes.io/pvc-protection";

/// A pod that only the apiserver knew is asked for again after this, if no watch has shown it by then.
const ASK_AGAIN: SignedDuration = SignedDuration::from_secs(5);

pub(super) fn keys(world: &World, change: &Change) -> Vec<ObjectKey> {
    match change {
        Change::PersistentVolumeClaim(delta) => {
            if delta.new.is_none() {
                world.findings.forget_claim_use(uid_of(&delta.latest().metadata));
            }
            vec![delta.key()]
        }
        Change::Pod(delta) => {
            let named = delta.states().flat_map(names_of_claims);
            let namespace = namespace_of(&delta.latest().metadata);
            named.map(|name| ObjectKey::new(namespace, name)).collect()
        }
        _ => Vec::new(),
    }
}

pub(super) fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let Some(claim) = world.volume_claims.find(key) else { return Vec::new() };
    if !waits(&*claim, FINALIZER) {
        return adopted(&*claim, FINALIZER)
            .or_else(|| super::unused::plan(world, &claim, now))
            .into_iter()
            .collect();
    }
    if world.pods.by_index(CLAIM, &key.to_string()).iter().any(|pod| uses(pod, &claim)) {
        return Vec::new();
    }
    let uid = uid_of(&claim.metadata);
    match world.findings.claim_use(uid) {
        Some(found) if !found.exists => vec![released(&*claim, FINALIZER)],
        Some(found) if now.duration_since(found.at) < ASK_AGAIN => {
            vec![Action::LookAgain { after: ASK_AGAIN.unsigned_abs() }]
        }
        _ => vec![Action::ask(ClaimUse(claim))],
    }
}

struct ClaimUse(Arc<PersistentVolumeClaim>);

#[async_trait]
impl Question for ClaimUse {
    async fn ask(self: Box<Self>, outside: &dyn Outside, world: &World, at: Timestamp) -> Answer {
        let claim = &self.0;
        let exists = outside.pods(namespace_of(&claim.metadata)).await?.iter().any(|pod| uses(pod, claim));
        world.findings.set_claim_use(uid_of(&claim.metadata), Existence { exists, at });
        Ok(vec![Action::PlanAgain])
    }
}

impl fmt::Display for ClaimUse {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "look up pods that use {}", key_of(&self.0.metadata))
    }
}

pub(crate) fn uses(pod: &Pod, claim: &PersistentVolumeClaim) -> bool {
    let name = name_of(&claim.metadata);
    let is_own = controller_of(&claim.metadata).is_some_and(|owner| owner.uid == uid_of(&pod.metadata));
    // A claim that was made for the pod goes once its containers are gone, or each would wait for the other.
    let is_shut_down = is_deleting(&pod.metadata) && pod.metadata.deletion_grace_period_seconds == Some(0);
    !node_name(pod).is_empty()
        && names_of_claims(pod).iter().any(|named| named == name)
        && !(is_own && is_shut_down)
}
