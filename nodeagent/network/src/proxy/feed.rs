//! The two reflectors that proxy and DNS share, and the fields that they keep of each object.

use std::net::IpAddr;

use balsa_client::{Client, Reflector, Scope};
use k8s_openapi::api::core::v1::Service;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

use super::endpoints::is_ready;
use super::packed::{BY_SERVICE, Packed};
use super::plan::{HEADLESS, PROXY_NAME, SOURCE_RANGES, address};

const SERVICE_NAME_LABEL: &str = "kubernetes.io/service-name";

/// The caller hands out stores and subscriptions, then spawns `run` of both.
pub struct Feed {
    pub services: Reflector<Packed<Service>>,
    pub slices: Reflector<Packed<EndpointSlice>>,
    pub(super) client: Client,
}

impl Feed {
    pub fn new(client: &Client) -> Self {
        let services = Reflector::digesting(client.clone(), Scope::default(), Packed::service);
        let slices = Reflector::digesting(client.clone(), Scope::default(), Packed::slice)
            .index(BY_SERVICE, Packed::buckets);
        Self { services, slices, client: client.clone() }
    }
}

impl Packed<Service> {
    pub fn service(mut service: Service) -> Self {
        service.metadata = trimmed(service.metadata);
        if let Some(spec) = &mut service.spec {
            (spec.selector, spec.ip_family_policy) = (None, None);
            spec.session_affinity.take_if(|affinity| affinity == "None");
            spec.internal_traffic_policy.take_if(|policy| policy == "Cluster");
            spec.ports.iter_mut().flatten().for_each(|port| port.target_port = None);
        }
        Self::new(&service, &name_of(&service.metadata), &service_addresses(&service))
    }
}

impl Packed<EndpointSlice> {
    pub(crate) fn slice(mut slice: EndpointSlice) -> Self {
        slice.metadata = trimmed(slice.metadata);
        let mut addresses = Vec::new();
        for endpoint in slice.endpoints.iter_mut().flatten() {
            (endpoint.target_ref, endpoint.zone, endpoint.deprecated_topology) = (None, None, None);
            if is_ready(endpoint) {
                endpoint.conditions = None;
            }
            addresses.extend(endpoint.addresses.iter().filter_map(|text| address(text)));
        }
        Self::new(&slice, &service_of(&slice).unwrap_or_default(), &addresses)
    }
}

/// `namespace/service` of a slice.
pub fn service_of(slice: &EndpointSlice) -> Option<String> {
    let name = slice.metadata.labels.as_ref()?.get(SERVICE_NAME_LABEL)?;
    Some(format!("{}/{name}", slice.metadata.namespace.as_deref()?))
}

/// `namespace/name`
pub fn name_of(meta: &ObjectMeta) -> String {
    format!("{}/{}", meta.namespace.as_deref().unwrap_or_default(), meta.name.as_deref().unwrap_or_default())
}

pub fn service_addresses(service: &Service) -> Vec<IpAddr> {
    let texts =
        service.spec.iter().flat_map(|spec| spec.cluster_ip.iter().chain(spec.cluster_ips.iter().flatten()));
    let mut addresses: Vec<_> = texts.filter_map(|text| address(text)).collect();
    addresses.dedup();
    addresses
}

fn trimmed(meta: ObjectMeta) -> ObjectMeta {
    let [labels, annotations] = [meta.labels, meta.annotations].map(|map| {
        let mut map = map?;
        map.retain(|key, _| {
            [SERVICE_NAME_LABEL, HEADLESS, PROXY_NAME, SOURCE_RANGES].contains(&key.as_str())
        });
        (!map.is_empty()).then_some(map)
    });
    ObjectMeta { name: meta.name, namespace: meta.namespace, labels, annotations, ..ObjectMeta::default() }
}
