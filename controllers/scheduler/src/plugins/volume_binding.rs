//! VolumeBinding: a pod goes where its volumes are, or can be.
//!
//! For a claim of a `WaitForFirstConsumer` class, the decision either points a free volume at the claim or names the node on
//! the claim. The volume binder and the provisioner do the rest, and the pod is bound when all its claims are.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use balsa_controller_runtime::object::{annotation, controller_of, is_deleting, name_of, reference_to};
use balsa_machinery::node_affinity::selects;
use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim};
use serde::Deserialize;
use serde_json::Value;

use super::Built;
use super::shape::Shape;
use super::volume_matching::{Choice, Unbound, affinity_of, bytes_of};
use crate::facts::{ClaimUse, NodeInfo, PodFacts};
use crate::limits::WAIT_MAX;
use crate::parse::{decode, ensure};
use crate::plugin::{Cause, Event, Plugin, Prepared, Rejection, Wait, filter, require};
use crate::snapshot::storage::{BOUND_BY_CONTROLLER, SELECTED_NODE, Storage, claim_of, volume_name};
use crate::snapshot::{Assumption, Snapshot};

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
struct VolumeBinding {
    bind_timeout_seconds: Option<u64>,
    shape: Option<Shape>,
}

#[derive(Default)]
struct Claims<'a> {
    /// The volumes of bound claims; `None` for one that does not exist.
    bound: Vec<Option<&'a Arc<PersistentVolume>>>,
    /// Smallest first.
    unbound: Vec<Unbound<'a>>,
}

pub fn build(args: Value) -> Built {
    let plugin: VolumeBinding = decode(args)?;
    plugin.shape.iter().try_for_each(Shape::check)?;
    Ok(Arc::new(plugin))
}

impl Plugin for VolumeBinding {
    fn prepare<'a>(&'a self, pod: &'a PodFacts, snapshot: &'a Snapshot) -> Prepared<'a> {
        if pod.claims.is_empty() {
            return Ok(None);
        }
        let claims = Claims::of(pod, &snapshot.storage)?;
        filter(move |node| claims.choose(node).map(drop))
    }

    fn score(&self, pod: &PodFacts, nodes: &[&NodeInfo], snapshot: &Snapshot) -> Option<Vec<i64>> {
        let claims = Claims::of(pod, &snapshot.storage).ok().filter(|claims| !claims.unbound.is_empty())?;
        let default = Shape::default();
        Some(nodes.iter().map(|node| claims.score(node, self.shape.as_ref().unwrap_or(&default))).collect())
    }

    fn reserve(
        &self,
        pod: &PodFacts,
        node: &NodeInfo,
        snapshot: &Snapshot,
    ) -> Result<Vec<Assumption>, String> {
        let claims = Claims::of(pod, &snapshot.storage)?;
        let choices = claims.unbound.iter().zip(claims.choose(node).map_err(|rejection| rejection.reason)?);
        let assumptions = choices.filter_map(|(unbound, choice)| match choice {
            Some(volume) => keep_volume(volume, unbound.claim),
            None => select_node(unbound.claim, node),
        });
        Ok(assumptions.collect())
    }

    fn pre_bind(&self, pod: &PodFacts, node: &NodeInfo, snapshot: &Snapshot) -> Result<Option<Wait>, String> {
        let mut are_ready = true;
        for used in &pod.claims {
            are_ready &= usable_claim(used, pod, &snapshot.storage)
                .and_then(|claim| is_ready(claim, node, &snapshot.storage))
                .map_err(|error| format!("binding volumes: {error}"))?;
        }
        let timeout = Duration::from_secs(self.bind_timeout_seconds.unwrap_or(600)).min(WAIT_MAX);
        Ok((!are_ready).then_some(Wait { timeout, overdue: "binding volumes: context deadline exceeded" }))
    }

    fn causes(&self) -> &'static [Cause] {
        &[Cause::Node, Cause::Storage]
    }

    fn may_help(&self, pod: &PodFacts, event: Event<'_>, _: &Snapshot) -> bool {
        event.concerns_claims_of(pod)
    }
}

impl<'a> Claims<'a> {
    fn of(pod: &PodFacts, storage: &'a Storage) -> Result<Self, String> {
        let mut claims = Self::default();
        for used in &pod.claims {
            let claim = usable_claim(used, pod, storage)?;
            if is_bound(claim) {
                claims.bound.push(storage.volume_of(claim));
                continue;
            }
            let class = storage.class_of(claim).filter(|class| {
                class.volume_binding_mode.as_deref() == Some("WaitForFirstConsumer")
                    && volume_name(claim).is_none()
            });
            let class = class.ok_or("pod has unbound immediate PersistentVolumeClaims")?;
            claims.unbound.push(Unbound::new(claim, class, storage));
        }
        claims.unbound.sort_by_key(|unbound| unbound.bytes);
        Ok(claims)
    }

    /// The mean over the storage classes. If any claim gets an existing volume, only such claims count (KEP-4049).
    fn score(&self, node: &NodeInfo, shape: &Shape) -> i64 {
        let choices = self.choose(node).unwrap_or_default();
        let provisions_all = choices.iter().all(Option::is_none);
        let mut classes: BTreeMap<&str, (f64, f64)> = BTreeMap::new();
        for (unbound, choice) in self.unbound.iter().zip(choices) {
            let free = || unbound.free_bytes(node).filter(|_| provisions_all);
            let Some(bytes) = choice.map(|volume| bytes_of(volume)).or_else(free) else { continue };
            let (requested, capacity) = classes.entry(name_of(&unbound.class.metadata)).or_default();
            *requested += unbound.bytes as f64;
            *capacity = bytes as f64 + if provisions_all { 0.0 } else { *capacity };
        }
        let scores = classes
            .values()
            .map(|(requested, capacity)| shape.at((100.0 * requested / capacity).min(100.0) as i64));
        scores.sum::<i64>() / classes.len().max(1) as i64
    }

    /// One choice for each unbound claim.
    fn choose(&self, node: &NodeInfo) -> Result<Vec<Choice<'a>>, Rejection> {
        for volume in &self.bound {
            require(
                volume.is_some(),
                "node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s)",
            )?;
            let affinity = volume.and_then(|volume| affinity_of(volume));
            require(
                selects(affinity, node.candidate()),
                "node(s) didn't match PersistentVolume's node affinity",
            )?;
        }
        let mut choices = Vec::new();
        for unbound in &self.unbound {
            choices.push(unbound.choose(node, &choices)?);
        }
        Ok(choices)
    }
}

fn usable_claim<'a>(
    used: &ClaimUse,
    pod: &PodFacts,
    storage: &'a Storage,
) -> Result<&'a Arc<PersistentVolumeClaim>, String> {
    let name = &used.key.name;
    if used.is_ephemeral && storage.claims.get(&used.key).is_none() {
        return Err(format!(
            "waiting for ephemeral volume controller to create the persistentvolumeclaim {name:?}"
        ));
    }
    let claim = storage.claim(&used.key)?;
    if claim.status.as_ref().and_then(|status| status.phase.as_deref()) == Some("Lost") {
        let volume = volume_name(claim).unwrap_or_default();
        return Err(format!(
            "persistentvolumeclaim {name:?} bound to non-existent persistentvolume {volume:?}"
        ));
    }
    if is_deleting(&claim.metadata) {
        return Err(format!("persistentvolumeclaim {name:?} is being deleted"));
    }
    if used.is_ephemeral && controller_of(&claim.metadata).is_none_or(|owner| *owner.uid != *pod.uid) {
        return Err(format!("PVC {} was not created for pod {} (pod is not owner)", used.key, pod.key));
    }
    Ok(claim)
}

fn is_bound(claim: &PersistentVolumeClaim) -> bool {
    volume_name(claim).is_some() && annotation(&claim.metadata, "pv.kubernetes.io/bind-completed").is_some()
}

/// Fails when the claim is no longer on its way to a volume that the node can reach.
fn is_ready(claim: &PersistentVolumeClaim, node: &NodeInfo, storage: &Storage) -> Result<bool, String> {
    if let Some(name) = volume_name(claim) {
        // The watch of volumes may be behind that of claims.
        let Some(volume) = storage.volume_of(claim) else { return Ok(false) };
        ensure(
            selects(affinity_of(volume), node.candidate()),
            format!("pv {name:?} node affinity doesn't match node {:?}", node.name),
        )?;
        return Ok(is_bound(claim));
    }
    // A provisioner that gives up takes the annotation away.
    let is_under_way = annotation(&claim.metadata, SELECTED_NODE) == Some(&node.name)
        || storage.volumes_kept_for(claim).next().is_some();
    ensure(is_under_way, format!("provisioning failed for PVC {:?}", name_of(&claim.metadata)))?;
    Ok(false)
}

fn keep_volume(volume: &Arc<PersistentVolume>, claim: &PersistentVolumeClaim) -> Option<Assumption> {
    if claim_of(volume).is_some() {
        return None;
    }
    let mut after = PersistentVolume::clone(volume);
    after.spec.get_or_insert_default().claim_ref = Some(reference_to(claim));
    after
        .metadata
        .annotations
        .get_or_insert_default()
        .insert(BOUND_BY_CONTROLLER.to_owned(), "yes".to_owned());
    Some(Assumption::Volume { before: volume.clone(), after: Arc::new(after) })
}

fn select_node(claim: &Arc<PersistentVolumeClaim>, node: &NodeInfo) -> Option<Assumption> {
    let mut after = PersistentVolumeClaim::clone(claim);
    let former = after
        .metadata
        .annotations
        .get_or_insert_default()
        .insert(SELECTED_NODE.to_owned(), node.name.clone());
    former.is_none().then(|| Assumption::Claim { before: claim.clone(), after: Arc::new(after) })
}
