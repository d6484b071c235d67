//! Claims on load balancer addresses. No address is in the status of two Services, even with stale caches and two leaders.
//!
//! 1. A claim is the IPAddress object that is named like the address, so only one create succeeds.
//! 2. It records the Service's uid and resourceVersion. The address enters the status only by a write on exactly that version.
//! 3. It is deleted only when a later version lacks the address, or the server says that the Service is gone.
//!
//! By rule 2, a claim that meets rule 3 can never be used again, so its deletion may arrive arbitrarily late. Without the
//! version, leader A could decide to release, leader B publish the address again, and A's delete then free an address in use.

use std::net::Ipv4Addr;
use std::sync::Arc;

use balsa_client::ObjectKey;
use balsa_client::shared_codecs::from_value;
use k8s_openapi::api::core::v1::Service;
use k8s_openapi::api::networking::v1::IPAddress;
use serde_json::json;

use crate::object::{annotation, is_deleting, key_of, name_of, revision_of, uid_of};
use crate::reconcile::questions::IfGone;
use crate::reconcile::world::action::Action;
use crate::reconcile::world::{SERVICE, World};
use crate::service::{MANAGED_BY, MANAGER, ingress};
use crate::target::Target;

const SERVICE_UID: &str = "balsa.local/service-uid";
const SERVICE_VERSION: &str = "balsa.local/service-resource-version";

pub fn create(address: Ipv4Addr, service: &Service) -> Action {
    let meta = &service.metadata;
    let claim = json!({
        "metadata": {
            "name": address,
            "labels": { MANAGED_BY: MANAGER, "ipaddress.kubernetes.io/ip-family": "IPv4" },
            "annotations": { SERVICE_UID: uid_of(meta), SERVICE_VERSION: revision_of(meta).to_string() },
        },
        "spec": { "parentRef": { "group": "", "resource": "services", "namespace": meta.namespace, "name": meta.name } },
    });
    Action::create(from_value::<IPAddress>(claim).expect("these are the fields of an IPAddress"))
}

pub fn belongs_to(claim: &IPAddress, service: &Service) -> bool {
    annotation(&claim.metadata, SERVICE_UID) == Some(uid_of(&service.metadata))
}

/// An address that was claimed for exactly this state of the Service.
pub fn publishable(world: &World, service: &Service) -> Option<Ipv4Addr> {
    let mut claims = claims_of(world, &key_of(&service.metadata));
    claims.retain(|claim| belongs_to(claim, service) && version(claim) == revision_of(&service.metadata));
    name_of(&claims.first()?.metadata).parse().ok()
}

pub fn release_unused(world: &World, key: &ObjectKey) -> Vec<Action> {
    let service = world.services.find(key);
    let release = |claim: &Arc<IPAddress>| {
        let delete = Action::delete(&**claim);
        let Some(service) = service.as_ref().filter(|service| belongs_to(claim, service)) else {
            let target = Target::named::<Service>(key.clone(), annotation(&claim.metadata, SERVICE_UID)?);
            return Some(Action::ask(IfGone { target, then: vec![delete] }));
        };
        let is_published = ingress(service).iter().any(|point| point.ip == claim.metadata.name);
        (!is_published && revision_of(&service.metadata) > version(claim)).then_some(delete)
    };
    claims_of(world, key).iter().filter_map(release).collect()
}

fn claims_of(world: &World, service: &ObjectKey) -> Vec<Arc<IPAddress>> {
    let mut claims = world.ip_addresses.by_index(SERVICE, &service.to_string());
    claims.retain(|claim| !is_deleting(&claim.metadata));
    claims
}

fn version(claim: &IPAddress) -> u64 {
    annotation(&claim.metadata, SERVICE_VERSION).and_then(|text| text.parse().ok()).unwrap_or(0)
}
