//! Which claims a pod uses, and which of their devices each container gets. Pure.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::core::v1::{Container, Pod, PodExtendedResourceClaimStatus, PodResourceClaim};
use k8s_openapi::api::resource::v1::ResourceClaim;
use serde::{Deserialize, Serialize};

use crate::devices::wire::dra::v1::{Claim, Device};
use crate::pod::facts;

/// One pod's use of one driver's part of a claim.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct ClaimUse {
    pub claim: Claim,
    pub driver: String,
    /// Pool and name of the devices that no other claim may have.
    pub exclusive: BTreeSet<(String, String)>,
    /// Empty until the driver has answered.
    pub prepared: Vec<Device>,
}

/// A claim that a pod needs.
pub struct Wanted<'a> {
    pub name: &'a str,
    is_generated: bool,
}

/// Whether the scheduler has met the pod's request for this extended resource with a claim.
pub fn is_claimed(pod: &Pod, resource: &str) -> bool {
    extended(pod).is_some_and(|claim| claim.request_mappings.iter().any(|it| it.resource_name == resource))
}

pub fn wanted(pod: &Pod) -> Result<Vec<Wanted<'_>>, String> {
    let named =
        facts::spec(pod).resource_claims.iter().flatten().filter_map(|entry| resolve(pod, entry).transpose());
    named
        .chain(extended(pod).map(|it| Ok(Wanted { name: &it.resource_claim_name, is_generated: true })))
        .collect()
}

impl Wanted<'_> {
    /// One for each driver, if the pod may use the claim.
    pub fn uses(&self, pod: &Pod, claim: ResourceClaim) -> Result<Vec<ClaimUse>, String> {
        let (name, uid, status) = (self.name, facts::uid(pod), claim.status.unwrap_or_default());
        let mut owners = claim.metadata.owner_references.iter().flatten();
        if self.is_generated && !owners.any(|owner| owner.uid == uid && owner.controller == Some(true)) {
            return Err(format!("ResourceClaim {name} was not created for this pod"));
        }
        if !status.reserved_for.iter().flatten().any(|user| user.uid == uid) {
            return Err(format!(
                "ResourceClaim {name} is not reserved for this pod: leave nodeName to the scheduler"
            ));
        }
        let allocation = status.allocation.ok_or_else(|| format!("ResourceClaim {name} is not allocated"))?;
        let mut drivers: BTreeMap<String, BTreeSet<_>> = BTreeMap::new();
        for result in allocation.devices.and_then(|devices| devices.results).unwrap_or_default() {
            let is_exclusive = result.share_id.is_none() && result.admin_access != Some(true);
            drivers
                .entry(result.driver)
                .or_default()
                .extend(is_exclusive.then_some((result.pool, result.device)));
        }
        let claim = Claim {
            namespace: facts::namespace(pod).to_owned(),
            name: name.to_owned(),
            uid: claim.metadata.uid.unwrap_or_default(),
        };
        let used =
            |(driver, exclusive)| ClaimUse { claim: claim.clone(), driver, exclusive, prepared: Vec::new() };
        Ok(drivers.into_iter().map(used).collect())
    }
}

impl ClaimUse {
    pub fn is_same(&self, other: &Self) -> bool {
        self.claim == other.claim && self.driver == other.driver
    }

    /// The control plane allocates anew as soon as a pod is over or deleted by force, which may be before it is unprepared.
    pub fn collides(&self, other: &Self) -> bool {
        if self.is_same(other) {
            return self.exclusive != other.exclusive;
        }
        self.driver == other.driver && !self.exclusive.is_disjoint(&other.exclusive)
    }

    pub fn devices_of(&self, pod: &Pod, container: &Container) -> impl Iterator<Item = &Device> {
        let requests = self.requests_of(pod, container);
        self.prepared.iter().filter(move |device| requests.iter().any(|request| serves(device, request)))
    }

    /// Whether an entry of the pod's `resourceClaims` means this claim.
    pub(super) fn is_entry(&self, pod: &Pod, entry_name: &str) -> bool {
        let entry = facts::spec(pod).resource_claims.iter().flatten().find(|entry| entry.name == entry_name);
        entry.and_then(|entry| resolve(pod, entry).ok()?).is_some_and(|it| it.name == self.claim.name)
    }

    /// An empty name stands for all requests of the claim.
    fn requests_of(&self, pod: &Pod, container: &Container) -> Vec<String> {
        let named = container
            .resources
            .iter()
            .flat_map(|it| it.claims.iter().flatten())
            .filter(|it| self.is_entry(pod, &it.name));
        let generated = extended(pod).filter(|it| it.resource_claim_name == self.claim.name);
        let mapped = generated
            .into_iter()
            .flat_map(|it| &it.request_mappings)
            .filter(|it| it.container_name == container.name);
        named
            .map(|it| it.request.clone().unwrap_or_default())
            .chain(mapped.map(|it| it.request_name.clone()))
            .collect()
    }
}

/// A driver may name a request as `request/subrequest`.
pub(super) fn serves(device: &Device, request: &str) -> bool {
    let names = &device.request_names;
    request.is_empty() || names.is_empty() || names.iter().any(|name| name.split('/').next() == Some(request))
}

/// `None`: the control plane has found that the entry needs no claim.
fn resolve<'a>(pod: &'a Pod, entry: &'a PodResourceClaim) -> Result<Option<Wanted<'a>>, String> {
    if let Some(name) = &entry.resource_claim_name {
        return Ok(Some(Wanted { name, is_generated: false }));
    }
    let mut statuses = pod.status.iter().flat_map(|status| status.resource_claim_statuses.iter().flatten());
    let status = statuses.find(|status| status.name == entry.name);
    let status = status.ok_or_else(|| format!("the ResourceClaim for {} is not created yet", entry.name))?;
    Ok(status.resource_claim_name.as_deref().map(|name| Wanted { name, is_generated: true }))
}

fn extended(pod: &Pod) -> Option<&PodExtendedResourceClaimStatus> {
    pod.status.as_ref()?.extended_resource_claim_status.as_ref()
}
