//! Sets up CNI configuration, masquerading and the routes to other nodes.
//! The manual is `docs/reference/network.md`.
//!
//! ```text
//!  Node objects ──► Peer ──► plan (pure) ──► Host: rules, CNI file, tunnels, routes, MTU of pods
//!  links, addresses ──► Offer ──► annotation of this Node
//! ```
//! All that is made can be recognised as ours (file `10-balsa.conflist`, links `balsa0` and `balsa-*`, tables
//! `balsa-network`, routes of protocol 98), so that a restart replaces and [`remove`] removes exactly that.

pub(crate) mod address;
mod changes;
pub mod cni;
pub mod file;
mod host;
mod limits;
mod mode;
mod mtu;
pub(crate) mod netlink;
mod peer;
mod plan;
#[cfg(test)]
mod plan_test;
mod program;
mod routes;
mod rules;
mod run;
mod sysctl;
#[cfg(test)]
mod traffic_test;
mod vxlan;
mod wireguard;

use std::net::IpAddr;
use std::path::PathBuf;

use ipnet::IpNet;

pub use self::address::ensure_local_address;
pub use self::cni::conflist::BRIDGE;
pub use self::host::{remove, tunnel_port};
pub use self::mode::Mode;
pub use self::run::Network;
pub(crate) use self::run::start;

#[derive(Clone, Debug)]
pub struct NetworkConfig {
    pub node_name: String,
    pub mode: Mode,
    /// Where the container runtime looks for network configuration, usually `/etc/cni/net.d`.
    pub cni_config_directory: PathBuf,
    /// Where the host-local plugin keeps its leases.
    pub cni_state_directory: PathBuf,
    pub wireguard_key_file: PathBuf,
    /// `--cluster-cidr`. Traffic to these ranges, and to that of any node, is not masqueraded.
    pub cluster_ranges: Vec<IpNet>,
    /// The address on `lo` that cluster DNS answers on, for [`remove`].
    pub dns_address: Option<IpAddr>,
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot write {}", path.display())]
    Write {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    #[error("cannot set {}", path.display())]
    Sysctl {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    #[error("cannot open a netlink socket")]
    Netlink(#[source] std::io::Error),
    #[error("cannot list routes")]
    ListRoutes(#[source] rtnetlink::Error),
    #[error("cannot add the route to {destination} {hop}")]
    AddRoute {
        destination: IpNet,
        hop: String,
        #[source]
        source: rtnetlink::Error,
    },
    #[error("cannot remove the route to {destination}")]
    RemoveRoute {
        destination: IpNet,
        #[source]
        source: rtnetlink::Error,
    },
    #[error("cannot list addresses")]
    ListAddresses(#[source] rtnetlink::Error),
    #[error("cannot add the address {0}")]
    AddAddress(IpAddr, #[source] rtnetlink::Error),
    #[error("cannot remove the address {0}")]
    RemoveAddress(IpAddr, #[source] rtnetlink::Error),
    #[error("cannot {verb} the interface {name}")]
    Link {
        verb: &'static str,
        name: String,
        #[source]
        source: rtnetlink::Error,
    },
    #[error("cannot set the rules of the pod network")]
    Rules(#[source] crate::proxy::Error),
    #[error(
        "cannot set up WireGuard, which needs the package wireguard-tools, and the kernel module or wireguard-go: \
         install them, or choose another --pod-network"
    )]
    WireGuard(#[source] std::io::Error),
    #[error("cannot annotate this Node with its links")]
    Publish(#[source] std::io::Error),
}

impl Error {
    fn link(verb: &'static str, name: &str) -> impl FnOnce(rtnetlink::Error) -> Self {
        move |source| Self::Link { verb, name: name.to_owned(), source }
    }
}
