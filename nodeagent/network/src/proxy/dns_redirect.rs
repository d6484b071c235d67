//! The redirect from port 53 of the cluster DNS address to the port on which this node's DNS server listens.
//!
//! A socket on port 53 of one address conflicts with a server of the host that binds all addresses. And because the address is
//! local, a host port 53 would take its packets, so the redirect comes before the rules of host ports.
//!
//! The redirect belongs to the rules of the proxy. It therefore stays while the agent restarts, and gives way to the routes of
//! `kube-dns`. An older release, which listens on port 53, removes it when it rewrites those rules.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use super::model::{Front, Protocol, Route};

pub(crate) const DNS_PORT: u16 = 53;
/// No component of Kubernetes uses this port, and it lies among theirs, which a Gateway may not take.
pub(crate) const DNS_LISTEN_PORT: u16 = 10253;

/// Holds the cluster DNS address.
#[derive(Clone, Copy, Debug)]
pub struct DnsRedirect(pub IpAddr);

impl DnsRedirect {
    pub(super) const PROTOCOLS: [Protocol; 2] = [Protocol::Udp, Protocol::Tcp];

    pub(super) fn udp_front(self) -> Front {
        Front { address: self.0, protocol: Protocol::Udp, port: DNS_PORT }
    }

    pub(crate) fn listener(self) -> SocketAddr {
        SocketAddr::new(self.0, DNS_LISTEN_PORT)
    }

    /// A packet is translated only once, so a Service whose endpoint is the DNS server must lead to its real port.
    pub(super) fn applied_to(self, mut route: Arc<Route>) -> Arc<Route> {
        let public = SocketAddr::new(self.0, DNS_PORT);
        if route.endpoints.iter().chain(route.local_endpoints.iter().flatten()).any(|one| *one == public) {
            let Route { endpoints, local_endpoints, .. } = Arc::make_mut(&mut route);
            for list in std::iter::once(endpoints).chain(local_endpoints) {
                list.iter_mut().filter(|one| **one == public).for_each(|one| *one = self.listener());
                list.sort();
            }
        }
        route
    }
}
