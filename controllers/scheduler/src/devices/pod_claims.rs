//! All claims of one pod: those that have devices, those that need some, and the one for its extended resources.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{is_controlled_by, is_deleting};
use k8s_openapi::api::core::v1::{ContainerExtendedResourceRequest, PodResourceClaim};
use k8s_openapi::api::resource::v1::ResourceClaim;

use super::demand::Demand;
use super::extended::{self, Backed};
use super::search::search;
use super::{Budget, Devices, Grant, Miss, Progress, allocation};
use crate::facts::{NodeInfo, PodFacts};
use crate::limits::{ALTERNATIVES_PER_REQUEST, CONSUMERS_PER_CLAIM};
use crate::parse::ensure;

pub struct PodClaims<'a> {
    pod: &'a PodFacts,
    devices: &'a Devices,
    /// The claims that have devices, on the server or by an earlier decision.
    pub allocated: Vec<Grant>,
    demands: Vec<Demand>,
    backed: Vec<Backed<'a>>,
    /// Nodes differ in the resources that their status offers, and so in the claim that the pod needs there.
    extended: RefCell<BTreeMap<Vec<Backed<'a>>, Arc<Extended>>>,
}

struct Extended {
    demand: Demand,
    mappings: Vec<ContainerExtendedResourceRequest>,
}

/// The name of the ResourceClaim behind an entry of the pod; `None` if it needs none.
pub fn claim_name<'a>(pod: &'a PodFacts, entry: &'a PodResourceClaim) -> Result<Option<&'a String>, String> {
    if entry.resource_claim_name.is_some() {
        return Ok(entry.resource_claim_name.as_ref());
    }
    let made = pod.generated_claims().iter().find(|made| made.name == entry.name);
    made.map(|made| made.resource_claim_name.as_ref())
        .ok_or_else(|| format!("pod \"{}\": ResourceClaim not created yet", pod.key))
}

/// Whether a claim of the pod is missing, is being deleted, or was made for another pod.
pub fn lacks_claim(pod: &PodFacts, devices: &Devices) -> bool {
    pod.spec().resource_claims.iter().flatten().any(|entry| match claim_name(pod, entry) {
        Ok(name) => name.is_some_and(|name| usable(pod, entry, name, devices).is_err()),
        Err(_) => true,
    })
}

fn usable<'a>(
    pod: &PodFacts,
    entry: &PodResourceClaim,
    name: &str,
    devices: &'a Devices,
) -> Result<&'a Arc<ResourceClaim>, String> {
    let key = ObjectKey::new(&pod.key.namespace, name);
    let claim = devices.claims.get(&key).ok_or_else(|| format!("could not find ResourceClaim \"{key}\""))?;
    ensure(!is_deleting(&claim.metadata), format!("resourceclaim {name:?} is being deleted"))?;
    ensure(
        entry.resource_claim_name.is_some() || is_controlled_by(&claim.metadata, &pod.pod.metadata),
        format!("ResourceClaim {key} was not created for Pod {} (Pod is not owner)", pod.key),
    )?;
    Ok(claim)
}

impl<'a> PodClaims<'a> {
    /// The error is the reason that the pod gives for waiting.
    pub fn new(pod: &'a PodFacts, devices: &'a Devices) -> Result<Self, String> {
        if let Some(hold) = devices.claims.holds_of(&pod.uid).next() {
            return Err(being_released(&hold.grant.key));
        }
        let backed = pod.requests.iter().filter_map(|(resource, _)| {
            Some(Backed { resource, class: devices.class_of_resource(resource)? })
        });
        let mut all = Self {
            pod,
            devices,
            allocated: Vec::new(),
            demands: Vec::new(),
            backed: backed.collect(),
            extended: RefCell::default(),
        };
        let mut names = BTreeSet::new();
        for entry in pod.spec().resource_claims.iter().flatten() {
            let Some(name) = claim_name(pod, entry)?.filter(|name| names.insert(*name)) else { continue };
            all.add(&ObjectKey::new(&pod.key.namespace, name), usable(pod, entry, name, devices)?)?;
        }
        Ok(all)
    }

    pub fn is_empty(&self) -> bool {
        self.allocated.is_empty() && self.demands.is_empty() && self.backed.is_empty()
    }

    pub fn has_alternatives(&self) -> bool {
        self.demands.iter().flat_map(|demand| &demand.requests).any(|alternatives| alternatives.len() > 1)
    }

    /// Searches the node. The result is the higher, the earlier the alternatives that it can serve.
    pub fn rate(&self, node: &NodeInfo, budget: &Budget) -> Result<i64, Miss> {
        let extended = self.extended_at(node)?;
        let mut picks = search(self.demands_with(extended.as_deref()), node, self.devices, budget)?;
        picks.dedup_by(|a, b| std::ptr::eq(a.alternative, b.alternative));
        let ranked = picks.iter().filter(|pick| pick.alternative.name.contains('/'));
        Ok(ranked.map(|pick| ALTERNATIVES_PER_REQUEST - pick.alternative.rank as i64).sum())
    }

    pub fn into_grants(mut self, node: &NodeInfo) -> Result<Vec<Grant>, Miss> {
        let mut grants = std::mem::take(&mut self.allocated);
        let extended = self.extended_at(node)?;
        let picks = search(self.demands_with(extended.as_deref()), node, self.devices, &Budget::new(None))?;
        for (at, Demand { claim, .. }) in self.demands_with(extended.as_deref()).enumerate() {
            let own: Vec<_> = picks.iter().filter(|pick| pick.claim == at).collect();
            let mappings =
                extended.as_ref().filter(|_| at == self.demands.len()).map(|last| last.mappings.clone());
            let allocation = allocation::new(claim, &own, &node.name);
            grants.push(Grant { allocation, is_new: true, mappings, ..Grant::of(claim) });
        }
        Ok(grants)
    }

    fn add(&mut self, key: &ObjectKey, claim: &Arc<ResourceClaim>) -> Result<(), String> {
        let holds: Vec<_> = self.devices.claims.holds_on(key).collect();
        if holds.iter().any(|hold| matches!(hold.progress, Progress::Abandoned | Progress::Releasing)) {
            return Err(being_released(key));
        }
        let coming = holds.iter().map(|hold| &*hold.pod.uid).chain([&*self.pod.uid]);
        let users: BTreeSet<_> =
            allocation::consumers(claim).iter().map(|user| &*user.uid).chain(coming).collect();
        ensure(users.len() <= CONSUMERS_PER_CLAIM, "resourceclaim in use")?;
        match (allocation::of(claim), holds.first().map(|hold| &hold.grant)) {
            (Some(_), _) => self.allocated.push(Grant::of(claim)),
            (None, Some(held)) => self.allocated.push(Grant {
                allocation: held.allocation.clone(),
                is_new: held.is_new,
                ..Grant::of(claim)
            }),
            (None, None) => self.demands.push(Demand::new(claim.clone(), self.devices)?),
        }
        Ok(())
    }

    fn demands_with<'s>(&'s self, extended: Option<&'s Extended>) -> impl Iterator<Item = &'s Demand> {
        self.demands.iter().chain(extended.map(|extended| &extended.demand))
    }

    fn extended_at(&self, node: &NodeInfo) -> Result<Option<Arc<Extended>>, Miss> {
        let lacking: Vec<_> =
            self.backed.iter().copied().filter(|backed| node.allocatable.get(backed.resource) == 0).collect();
        let mut known = self.extended.borrow_mut();
        if !lacking.is_empty() && !known.contains_key(&lacking) {
            let (claim, mappings) = extended::claim_for(self.pod, &lacking);
            let demand =
                Demand::new(Arc::new(claim), self.devices).map_err(|reason| Miss::Node(reason.into()))?;
            known.insert(lacking.clone(), Arc::new(Extended { demand, mappings }));
        }
        Ok(known.get(&lacking).cloned())
    }
}

fn being_released(claim: &ObjectKey) -> String {
    format!("resource claim {claim} is being released after an earlier attempt")
}
