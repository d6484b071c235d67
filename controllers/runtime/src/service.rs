//! Reads the load balancer addresses of Services, and the claims on them.

use balsa_client::ObjectKey;
use k8s_openapi::api::core::v1::{LoadBalancerIngress, Service};
use k8s_openapi::api::networking::v1::IPAddress;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;

use crate::object::label;

pub(crate) const MANAGED_BY: &str = "ipaddress.kubernetes.io/managed-by";
pub(crate) const MANAGER: &str = "balsa-load-balancer";

pub fn ingress(service: &Service) -> &[LoadBalancerIngress] {
    let balancer = service.status.as_ref().and_then(|status| status.load_balancer.as_ref());
    balancer.and_then(|balancer| balancer.ingress.as_deref()).unwrap_or_default()
}

pub fn condition<'a>(service: &'a Service, type_: &str) -> Option<&'a Condition> {
    service.status.as_ref()?.conditions.as_ref()?.iter().find(|condition| condition.type_ == type_)
}

/// `None` for an IPAddress of another allocator.
pub fn service_of(claim: &IPAddress) -> Option<ObjectKey> {
    label(&claim.metadata, MANAGED_BY).filter(|manager| *manager == MANAGER)?;
    let parent = &claim.spec.parent_ref;
    Some(ObjectKey::new(parent.namespace.as_deref()?, &parent.name))
}

/// The values of a claim in the index of Services.
pub fn claimant(claim: &IPAddress) -> Vec<String> {
    service_of(claim).iter().map(ToString::to_string).collect()
}
