//! This node's part in each Service of type LoadBalancer, for health checks and for ARP. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};

use balsa_client::ObjectKey;
use ipnet::IpNet;
use k8s_openapi::api::core::v1::Service;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use sha2::{Digest, Sha256};

use super::endpoints::is_ready;
use super::plan::load_balancer_addresses;

/// The local provider of `balsa cloud-controllers` sets this condition. Addresses of other providers are not announced.
const LOCAL_PROVIDER: &str = "LocalLoadBalancer";

/// The proxy publishes this after each attempt to apply its rules.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Balanced {
    pub services: BTreeMap<ObjectKey, Share>,
    pub are_rules_applied: bool,
    /// Health checks are answered on the same addresses as node ports.
    pub node_port_ranges: Vec<IpNet>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Share {
    pub health_port: Option<u16>,
    /// Ready pods on this node.
    pub local_endpoints: usize,
    /// The addresses that this node may answer for, each with the number of nodes that go before it.
    pub ranks: BTreeMap<Ipv4Addr, usize>,
    /// The holder of the address forwards connections to the other candidates. Session affinity rules that out, since each node
    /// remembers only its own clients.
    is_spread: bool,
}

impl Balanced {
    pub fn ranks(&self) -> BTreeMap<Ipv4Addr, usize> {
        self.services
            .values()
            .flat_map(|share| &share.ranks)
            .map(|(address, rank)| (*address, *rank))
            .collect()
    }

    /// The pods that this node offers for each address that is spread over nodes.
    pub(crate) fn offered_pods(&self) -> BTreeMap<Ipv4Addr, u8> {
        let shares = self.services.values().filter(|share| share.is_spread && self.are_rules_applied);
        let pods = |share: &Share| u8::try_from(share.local_endpoints).unwrap_or(u8::MAX);
        shares.flat_map(|share| share.ranks.keys().map(move |address| (*address, pods(share)))).collect()
    }
}

impl Share {
    pub fn of<'a>(
        service: &Service,
        slices: impl Iterator<Item = &'a EndpointSlice>,
        node: &str,
    ) -> Option<Self> {
        let spec = service.spec.as_ref().filter(|spec| spec.type_.as_deref() == Some("LoadBalancer"))?;
        let is_local = spec.external_traffic_policy.as_deref() == Some("Local");
        // A pod with two addresses counts once.
        let family =
            if spec.ip_families.as_ref().is_some_and(|all| all == &["IPv6"]) { "IPv6" } else { "IPv4" };
        let endpoints = slices
            .filter(|slice| slice.address_type == family)
            .flat_map(|slice| slice.endpoints.iter().flatten());
        // A pod may be in two slices.
        let ready: BTreeSet<_> = endpoints
            .filter(|one| is_ready(one))
            .map(|one| (one.node_name.as_deref(), &one.addresses))
            .collect();
        let nodes: BTreeSet<_> = ready.iter().filter_map(|(name, _)| *name).collect();
        // Every node reaches endpoints that are outside the cluster.
        let is_candidate = nodes.contains(node) || (!is_local && nodes.is_empty() && !ready.is_empty());
        let addresses =
            if is_candidate && is_announced(service) { load_balancer_addresses(service) } else { Vec::new() };
        let addresses = addresses.into_iter().filter_map(|address| match address {
            IpAddr::V4(address) => Some(address),
            IpAddr::V6(_) => None,
        });
        let health_port = spec.health_check_node_port.and_then(|port| u16::try_from(port).ok());
        Some(Self {
            health_port: health_port.filter(|port| is_local && *port != 0),
            local_endpoints: ready.iter().filter(|(name, _)| *name == Some(node)).count(),
            ranks: addresses.map(|address| (address, rank(address, node, &nodes))).collect(),
            is_spread: is_local && spec.session_affinity.as_deref() != Some("ClientIP"),
        })
    }
}

fn is_announced(service: &Service) -> bool {
    let mut conditions = service.status.iter().flat_map(|status| status.conditions.iter().flatten());
    conditions.any(|condition| condition.type_ == LOCAL_PROVIDER && condition.status == "True")
}

/// The order is the same on every node and differs between addresses, which spreads them over the nodes.
fn rank(address: Ipv4Addr, node: &str, nodes: &BTreeSet<&str>) -> usize {
    let weight = |name: &str| Sha256::digest(format!("{address} {name}"));
    let own = weight(node);
    nodes.iter().filter(|other| weight(other) < own).count()
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;
    use crate::proxy::proxy_test::slice;

    #[test]
    fn only_nodes_with_a_ready_pod_are_candidates_and_only_for_the_local_provider() {
        let pods = slice("web", json!([]), &["10.0.0.1@n1", "10.0.0.2@n1", "10.0.0.3@n2", "10.0.0.4@n3!"]);
        let shares = |provider: &str| {
            let condition =
                json!({ "type": provider, "status": "True", "lastTransitionTime": "2026-01-01T00:00:00Z" });
            let status =
                json!({ "conditions": [condition], "loadBalancer": { "ingress": [{ "ip": "192.0.2.1" }] } });
            let service =
                from_value(json!({ "spec": { "type": "LoadBalancer" }, "status": status })).unwrap();
            ["n1", "n2", "n3"].map(|node| Share::of(&service, [&pods, &pods].into_iter(), node).unwrap())
        };
        assert_eq!(
            shares("Other").map(|share| (share.local_endpoints, share.ranks.len())),
            [(2, 0), (1, 0), (0, 0)]
        );
        let ranks = shares(LOCAL_PROVIDER).map(|share| share.ranks.into_values().next());
        assert!(matches!(ranks, [Some(0), Some(1), None] | [Some(1), Some(0), None]), "{ranks:?}");
    }
}
