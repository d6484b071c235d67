//! Turns requests for extended resources, such as `example.com/gpu: 1`, into a claim that the scheduler creates.

use std::cmp::Reverse;

use balsa_controller_runtime::object::{annotate, annotation, controller_of, controller_reference};
use k8s_openapi::api::core::v1::{Container, ContainerExtendedResourceRequest as Mapping};
use k8s_openapi::api::resource::v1::{DeviceClaim, DeviceRequest, ExactDeviceRequest, ResourceClaim};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;

use crate::facts::PodFacts;
use crate::resources::{is_sidecar, parse};

const ANNOTATION: &str = "resource.kubernetes.io/extended-resource-claim";

/// An extended resource and the class that serves it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Backed<'a> {
    pub resource: &'a str,
    pub class: &'a str,
}

/// One container's request for one resource.
#[derive(Clone)]
struct Need<'a> {
    position: usize,
    container: &'a Container,
    request: String,
    count: i64,
}

/// The uid of the pod for which a scheduler created this claim, if one did.
pub fn owner(claim: &ResourceClaim) -> Option<&str> {
    let owner =
        controller_of(&claim.metadata).filter(|_| annotation(&claim.metadata, ANNOTATION) == Some("true"));
    owner.map(|owner| owner.uid.as_str())
}

/// The claim, and the requests that each container uses.
pub fn claim_for(pod: &PodFacts, resources: &[Backed<'_>]) -> (ResourceClaim, Vec<Mapping>) {
    let (mut requests, mut mappings) = (Vec::new(), Vec::new());
    for Backed { resource, class } in resources {
        requests.extend(share_out(pod, resource, &mut mappings).into_iter().map(|need| DeviceRequest {
            name: need.request,
            exactly: Some(ExactDeviceRequest {
                device_class_name: (*class).to_owned(),
                allocation_mode: Some("ExactCount".to_owned()),
                count: Some(need.count),
                ..ExactDeviceRequest::default()
            }),
            first_available: None,
        }));
    }
    requests.sort_by(|a, b| a.name.cmp(&b.name));
    let mut claim = ResourceClaim::default();
    claim.spec.get_or_insert_default().devices =
        Some(DeviceClaim { requests: Some(requests), ..DeviceClaim::default() });
    claim.metadata.name = Some(name_for(pod));
    claim.metadata.namespace = Some(pod.key.namespace.clone());
    claim.metadata.owner_references =
        Some(vec![OwnerReference { block_owner_deletion: None, ..controller_reference(&*pod.pod) }]);
    annotate(&mut claim.metadata, ANNOTATION, "true");
    (claim, mappings)
}

/// The name follows from the pod, so that a creation whose answer was lost can be undone.
fn name_for(pod: &PodFacts) -> String {
    let start = pod.key.name[..pod.key.name.floor_char_boundary(200)].trim_end_matches('.');
    format!("{start}-extended-resources-{}", &pod.uid[..pod.uid.floor_char_boundary(8)])
}

/// Returns the needs that become requests. An init container borrows the devices of containers that start after it, and all
/// init containers share one request for the rest.
fn share_out<'a>(pod: &'a PodFacts, resource: &str, mappings: &mut Vec<Mapping>) -> Vec<Need<'a>> {
    let mut map = |user: &Need<'_>, lender: &Need<'_>| {
        mappings.push(Mapping {
            container_name: user.container.name.clone(),
            request_name: lender.request.clone(),
            resource_name: resource.to_owned(),
        });
    };
    let needs = pod.containers().enumerate().filter_map(|(position, container)| {
        let requests = container.resources.as_ref()?.requests.as_ref()?;
        let request =
            format!("container-{position}-request-{}", requests.keys().position(|name| name == resource)?);
        Some(Need { position, container, request, count: parse(&requests[resource]).value() })
    });
    let inits = pod.spec().init_containers.as_ref().map_or(0, Vec::len);
    let (mut lasting, mut brief): (Vec<_>, Vec<_>) = needs
        .filter(|need| need.count > 0)
        .partition(|need| need.position >= inits || is_sidecar(need.container));
    lasting.iter().for_each(|need| map(need, need));
    for need in &mut brief {
        for lender in &lasting {
            if lender.position > need.position && need.count > 0 {
                map(need, lender);
                need.count -= lender.count;
            }
        }
    }
    brief.retain(|need| need.count > 0);
    if let Some(largest) = brief.iter().min_by_key(|need| Reverse(need.count)) {
        brief.iter().for_each(|need| map(need, largest));
        lasting.push(largest.clone());
    }
    lasting
}
