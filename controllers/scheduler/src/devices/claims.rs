//! Resource claims, and the devices that they occupy.
//!
//! Invariant: a device counts as used from the decision on, for as long as any claim on the server may have it. The watch
//! lags behind our writes, so a [`Hold`] bridges the gap. It ends only when the watch has shown the write, or when the server
//! has confirmed that it is undone.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use balsa_client::ObjectKey;
use balsa_machinery::quantity::Quantity;
use k8s_openapi::api::core::v1::ContainerExtendedResourceRequest;
use k8s_openapi::api::resource::v1::{AllocationResult, ResourceClaim};

use super::{allocation, device_id, extended};
use crate::facts::{PodFacts, Uid};
use crate::index::Index;
use crate::resources::parse;
use crate::table::Table;

pub struct Claims {
    /// As the watch shows them. Claims for extended resources are grouped by the uid of their pod.
    seen: Table<ResourceClaim>,
    holds: HashMap<ObjectKey, BTreeMap<Uid, Hold>>,
    held_by: Index<Uid, ObjectKey>,
    /// By the id of the device; unused devices have no entry.
    usage: HashMap<String, Usage>,
}

/// A claim, and the allocation with which a pod is to use it.
pub struct Grant {
    pub key: ObjectKey,
    pub claim: Arc<ResourceClaim>,
    pub allocation: AllocationResult,
    /// The server did not have the allocation at the time of the decision.
    pub is_new: bool,
    /// Present if the claim is still to be created, for these extended resources.
    pub mappings: Option<Vec<ContainerExtendedResourceRequest>>,
}

#[derive(Clone)]
pub struct Hold {
    pub pod: Arc<PodFacts>,
    pub grant: Arc<Grant>,
    pub progress: Progress,
}

#[derive(Clone, Copy, PartialEq)]
pub enum Progress {
    Writing,
    Written {
        revision: u64,
    },
    /// The attempt ended while the write was under way.
    Abandoned,
    Releasing,
}

#[derive(Default)]
pub struct Usage {
    pub owners: i32,
    shares: i32,
    pub consumed: BTreeMap<String, Quantity>,
}

impl Default for Claims {
    fn default() -> Self {
        let seen = Table::new(|claim| extended::owner(claim).map(str::to_owned));
        Self { seen, holds: HashMap::new(), held_by: Index::default(), usage: HashMap::new() }
    }
}

impl Grant {
    /// The claim as the server has it.
    pub fn of(claim: &Arc<ResourceClaim>) -> Self {
        let allocation = allocation::of(claim).cloned().unwrap_or_default();
        Self { key: ObjectKey::of(&**claim), claim: claim.clone(), allocation, is_new: false, mappings: None }
    }
}

impl Claims {
    pub fn get(&self, key: &ObjectKey) -> Option<&Arc<ResourceClaim>> {
        self.seen.get(key)
    }

    pub fn extended_claim_of(&self, pod: &PodFacts) -> Option<&Arc<ResourceClaim>> {
        self.seen.group(&pod.uid).find(|claim| claim.metadata.namespace == pod.pod.metadata.namespace)
    }

    pub fn usage(&self, device: &str) -> Option<&Usage> {
        self.usage.get(device)
    }

    pub fn holds_on(&self, claim: &ObjectKey) -> impl Iterator<Item = &Hold> + use<'_> {
        self.holds.get(claim).into_iter().flat_map(BTreeMap::values)
    }

    pub fn holds_of(&self, pod: &str) -> impl Iterator<Item = &Hold> {
        self.held_by.get(pod).map(move |claim| &self.holds[claim][pod])
    }

    pub fn set(&mut self, key: &ObjectKey, claim: Option<Arc<ResourceClaim>>) {
        self.count(key, -1);
        self.seen.set(key.clone(), claim);
        self.count(key, 1);
    }

    /// Begins a hold, or moves it on.
    pub fn hold(&mut self, pod: &Arc<PodFacts>, grant: &Arc<Grant>, progress: Progress) {
        self.count(&grant.key, -1);
        let hold = Hold { pod: pod.clone(), grant: grant.clone(), progress };
        self.holds.entry(grant.key.clone()).or_default().insert(pod.uid.clone(), hold);
        self.held_by.insert(pod.uid.clone(), grant.key.clone());
        self.count(&grant.key, 1);
    }

    pub fn end_hold(&mut self, pod: &str, claim: &ObjectKey) {
        self.count(claim, -1);
        self.held_by.remove(pod, claim);
        if let Some(holds) = self.holds.get_mut(claim) {
            holds.remove(pod);
            if holds.is_empty() {
                self.holds.remove(claim);
            }
        }
        self.count(claim, 1);
    }

    /// Adds (`1`) or subtracts (`-1`) the usage of one claim. An allocation that is both seen and held counts once.
    fn count(&mut self, key: &ObjectKey, sign: i32) {
        let seen = self.seen.get(key).and_then(|claim| allocation::of(claim));
        let held = self.holds.get(key).into_iter().flatten().map(|(_, hold)| &hold.grant.allocation);
        let mut allocations: Vec<_> = seen.into_iter().chain(held).collect();
        allocations.dedup_by(|a, b| allocation::is_same(a, b));
        for result in allocations
            .into_iter()
            .flat_map(allocation::results)
            .filter(|result| result.admin_access != Some(true))
        {
            let id = device_id(&result.driver, &result.pool, &result.device);
            let usage = self.usage.entry(id.clone()).or_default();
            match result.share_id {
                Some(_) => usage.shares += sign,
                None => usage.owners += sign,
            }
            for (name, amount) in result.consumed_capacity.iter().flatten() {
                let sum = usage.consumed.entry(name.clone()).or_insert(Quantity::ZERO);
                *sum = if sign > 0 { *sum + parse(amount) } else { *sum - parse(amount) };
            }
            if usage.owners + usage.shares == 0 {
                self.usage.remove(&id);
            }
        }
    }
}
