//! Copies the slices in which `balsa up` lists its components into Endpoints, which Prometheus reads by default.

use balsa_client::ObjectKey;
pub use balsa_controller_runtime::names::COMPONENTS_MANAGER;
use balsa_controller_runtime::reconcile::world::{SERVICE, World};
use k8s_openapi::api::core::v1::{EndpointAddress, EndpointPort, EndpointSubset};
use k8s_openapi::api::discovery::v1::EndpointSlice;

use crate::network::endpointslice::service_key;

pub(super) fn subsets(world: &World, key: &ObjectKey) -> Vec<EndpointSubset> {
    if key.namespace != "kube-system" {
        return Vec::new();
    }
    let slices = world.endpoint_slices.by_index(SERVICE, &key.to_string());
    let own = slices.iter().filter(|slice| service_key(slice, COMPONENTS_MANAGER).is_some());
    own.filter_map(|slice| subset(slice)).collect()
}

fn subset(slice: &EndpointSlice) -> Option<EndpointSubset> {
    let port = slice.ports.as_ref()?.first()?;
    let port = EndpointPort {
        name: port.name.clone().filter(|name| !name.is_empty()),
        port: port.port?,
        protocol: port.protocol.clone(),
        app_protocol: None,
    };
    let addresses = slice.endpoints.iter().flatten().filter_map(|endpoint| {
        let ip = endpoint.addresses.first()?.clone();
        Some(EndpointAddress { ip, node_name: endpoint.node_name.clone(), ..EndpointAddress::default() })
    });
    let mut addresses: Vec<_> = addresses.collect();
    addresses.sort_by(|one, other| one.ip.cmp(&other.ip));
    (!addresses.is_empty()).then(|| EndpointSubset {
        addresses: Some(addresses),
        ports: Some(vec![port]),
        not_ready_addresses: None,
    })
}
