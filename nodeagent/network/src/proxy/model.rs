//! Where the traffic of Services goes, as data that is the same for every mode and family.

use std::collections::BTreeMap;
use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;

use ipnet::IpNet;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Protocol {
    Tcp,
    Udp,
    Sctp,
}

impl Protocol {
    /// As Services and EndpointSlices spell it; nothing means TCP.
    pub fn parse(text: Option<&str>) -> Option<Self> {
        match text {
            None | Some("" | "TCP") => Some(Self::Tcp),
            Some("UDP") => Some(Self::Udp),
            Some("SCTP") => Some(Self::Sctp),
            Some(_) => None,
        }
    }
}

impl fmt::Display for Protocol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Tcp => "tcp",
            Self::Udp => "udp",
            Self::Sctp => "sctp",
        })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Family {
    V4,
    V6,
}

impl Family {
    pub const ALL: [Self; 2] = [Self::V4, Self::V6];

    pub fn of(address: IpAddr) -> Self {
        if address.is_ipv4() { Self::V4 } else { Self::V6 }
    }

    pub fn has(self, address: IpAddr) -> bool {
        Self::of(address) == self
    }

    pub fn pick<T>(self, v4: T, v6: T) -> T {
        match self {
            Self::V4 => v4,
            Self::V6 => v6,
        }
    }

    pub fn unspecified(self) -> IpAddr {
        self.pick(Ipv4Addr::UNSPECIFIED.into(), Ipv6Addr::UNSPECIFIED.into())
    }

    pub fn loopback(self) -> &'static str {
        self.pick("127.0.0.0/8", "::1")
    }
}

/// An address and port that clients use. A node port has the unspecified address of its family.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Front {
    pub address: IpAddr,
    pub protocol: Protocol,
    pub port: u16,
}

impl Front {
    pub fn is_node_port(&self) -> bool {
        self.address.is_unspecified()
    }
}

/// All that the rules need to know about one front.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Route {
    pub front: Front,
    /// `namespace/name`
    pub service: Arc<str>,
    /// False for the ClusterIP.
    pub is_external: bool,
    /// These get new connections.
    pub endpoints: Box<[SocketAddr]>,
    /// Under `externalTrafficPolicy: Local`, these take the place of `endpoints` for clients outside of the cluster.
    pub local_endpoints: Option<Box<[SocketAddr]>>,
    /// These are not in `endpoints`, but keep the connections that they have.
    pub lingering: Box<[SocketAddr]>,
    /// No node has an endpoint, so clients are rejected. If only this node has none, their packets are dropped.
    pub is_deserted: bool,
    pub affinity_seconds: Option<u32>,
    /// The clients that may use the front; all may if it is `None`.
    pub sources: Option<Box<[IpNet]>>,
}

impl Route {
    pub fn keeps(&self, endpoint: &SocketAddr) -> bool {
        self.endpoints.contains(endpoint) || self.lingering.contains(endpoint)
    }
}

/// Routes with distinct fronts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Model {
    pub(super) routes: BTreeMap<Front, Arc<Route>>,
}

impl Model {
    /// Adds another model. A front that both have stays as it is.
    pub fn merge(&mut self, other: &Model) {
        for (front, route) in &other.routes {
            self.routes.entry(*front).or_insert_with(|| route.clone());
        }
    }
}

/// The routes that leave the kernel and those that enter it. A route that changes is in both lists.
#[derive(Debug, Default)]
pub struct Change {
    pub old: Vec<Arc<Route>>,
    pub new: Vec<Arc<Route>>,
}
