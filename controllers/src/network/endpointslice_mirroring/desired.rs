//! The slices that some Endpoints mean.

use std::collections::BTreeMap;
use std::net::IpAddr;

use k8s_openapi::api::core::v1::{EndpointAddress, Endpoints};
use k8s_openapi::api::discovery::v1::{Endpoint, EndpointConditions};

use crate::limits::MIRRORED_ADDRESSES;
use crate::network::endpoint_ports::ResolvedPort;
use crate::network::endpointslice::Group;

#[derive(Default)]
pub struct Desired {
    pub groups: BTreeMap<Group, Vec<Endpoint>>,
    /// Addresses that are none.
    pub invalid: usize,
    /// Addresses above the limit of their slice.
    pub surplus: usize,
}

pub fn desired(endpoints: &Endpoints) -> Desired {
    let mut desired = Desired::default();
    for subset in endpoints.subsets.iter().flatten() {
        let ports = subset.ports.iter().flatten().map(|port| ResolvedPort {
            name: port.name.clone().unwrap_or_default(),
            port: port.port,
            protocol: port.protocol.clone().unwrap_or_else(|| "TCP".to_owned()),
            app_protocol: port.app_protocol.clone(),
        });
        let ports: Vec<_> = ports.collect();
        let lists = [(true, &subset.addresses), (false, &subset.not_ready_addresses)];
        for (is_ready, address) in lists
            .into_iter()
            .flat_map(|(ready, list)| list.iter().flatten().map(move |address| (ready, address)))
        {
            let Ok(ip) = address.ip.parse::<IpAddr>() else {
                desired.invalid += 1;
                continue;
            };
            let address_type = if ip.is_ipv4() { "IPv4" } else { "IPv6" };
            let group = desired.groups.entry(Group { address_type, ports: ports.clone() }).or_default();
            if group.len() >= MIRRORED_ADDRESSES {
                desired.surplus += 1;
                continue;
            }
            group.push(endpoint(address, ip, is_ready));
        }
    }
    desired
}

fn endpoint(address: &EndpointAddress, ip: IpAddr, is_ready: bool) -> Endpoint {
    Endpoint {
        addresses: vec![ip.to_string()],
        conditions: Some(EndpointConditions { ready: Some(is_ready), ..EndpointConditions::default() }),
        hostname: address.hostname.clone().filter(|name| !name.is_empty()),
        node_name: address.node_name.clone(),
        target_ref: address.target_ref.clone(),
        ..Endpoint::default()
    }
}
