//! Reads what a Service asks of this node's addresses. Pure.

use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;

use k8s_openapi::api::core::v1::{Service, ServicePort};

use crate::proxy::feed::service_addresses;
use crate::proxy::model::Family;
use crate::proxy::plan::address;
use crate::proxy::{NodeView, Protocol};

/// The controller `node-load-balancer` sets this condition. Nodes serve the Service unless it is False.
const CONDITION: &str = "NodeLoadBalancer";
/// The condition has this reason if any node reports it.
pub(super) const PORT_IN_USE: &str = "PortInUse";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Port {
    pub protocol: Protocol,
    pub number: u16,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Request {
    pub(super) ports: BTreeSet<Port>,
    /// The node's addresses that suit the Service's families and its `loadBalancerIP`.
    pub(super) addresses: Vec<IpAddr>,
    pub(super) requested_address: Option<String>,
    /// The status has an address of this node.
    pub(super) is_listed: bool,
    /// The condition says that a host uses one of the ports.
    pub(super) is_told_in_use: bool,
    /// The traffic policy is `Local`, and no ready pod is on this node.
    pub(super) lacks_pod: bool,
}

impl Request {
    pub fn of(service: &Service, local_endpoints: usize, node: &NodeView) -> Option<Self> {
        let spec = service.spec.as_ref()?;
        let status = service.status.as_ref()?;
        let mut conditions = status.conditions.iter().flatten();
        let condition = conditions.find(|one| one.type_ == CONDITION && one.status != "False")?;
        let port = |port: &ServicePort| {
            let protocol = Protocol::parse(port.protocol.as_deref())?;
            Some(Port { protocol, number: u16::try_from(port.port).ok()? })
        };
        let requested_address = spec.load_balancer_ip.clone().filter(|text| !text.is_empty());
        let cluster_ips = service_addresses(service);
        let suits = |own: &IpAddr| {
            !own.is_loopback()
                && cluster_ips.iter().any(|cluster_ip| Family::of(*own).has(*cluster_ip))
                && requested_address.as_deref().is_none_or(|text| address(text) == Some(*own))
        };
        let entries = status.load_balancer.iter().flat_map(|balancer| balancer.ingress.iter().flatten());
        let mut listed = entries.filter_map(|entry| address(entry.ip.as_deref()?));
        Some(Self {
            ports: spec.ports.iter().flatten().filter_map(port).collect(),
            addresses: node.addresses.iter().copied().filter(suits).collect(),
            is_listed: listed.any(|one| node.addresses.contains(&one)),
            is_told_in_use: condition.reason == PORT_IN_USE,
            lacks_pod: spec.external_traffic_policy.as_deref() == Some("Local") && local_endpoints == 0,
            requested_address,
        })
    }
}

impl fmt::Display for Port {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "port {}/{}", self.number, self.protocol.to_string().to_uppercase())
    }
}
