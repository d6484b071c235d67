//! The addresses and the port that the pod network needs a firewall to admit.

use std::collections::BTreeSet;
use std::net::IpAddr;

use ipnet::IpNet;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Openings {
    /// This node's pod ranges. The pod network drops packets that claim such a source and do not come from a pod.
    pub own: Vec<IpNet>,
    /// The pod ranges of all nodes.
    pub pods: Vec<IpNet>,
    /// The addresses of the other nodes.
    pub nodes: BTreeSet<IpAddr>,
    /// UDP.
    pub tunnel_port: u16,
}

impl Openings {
    pub(super) fn of_family(&self, is_ipv6: bool) -> Self {
        let mut part = self.clone();
        part.own.retain(|range| range.addr().is_ipv6() == is_ipv6);
        part.pods.retain(|range| range.addr().is_ipv6() == is_ipv6);
        part.nodes.retain(|address| address.is_ipv6() == is_ipv6);
        part
    }
}
