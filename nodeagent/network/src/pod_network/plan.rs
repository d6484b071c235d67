//! Chooses the path to each pod range of the other nodes, without I/O (`docs/adr/0039-paths-between-nodes.md`).
//!
//! Invariant: the choice depends on the two Nodes alone and is symmetric in them, so both ends make the same one.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ipnet::{IpAdd, IpNet};

use super::peer::Peer;

pub const ETHERNET_MTU: u32 = 1500;
/// The kernel takes IPv6 away from an interface below this. A tunnel over a smaller link fragments its packets.
const IPV6_MIN_MTU: u32 = 1280;
const IPV4_MIN_MTU: u32 = 576;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tunnel {
    Vxlan,
    /// One vxlan device sends over one family.
    Vxlan6,
    WireGuard,
}

/// The addresses are those of the other node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Path {
    Direct(IpAddr),
    Through(Tunnel, IpAddr),
    /// With the cause and the remedy.
    Unreachable(&'static str),
}

pub struct Plan<'a> {
    pub own: &'a Peer,
    pub paths: BTreeMap<IpNet, (&'a Peer, Path)>,
    /// Of pods and tunnels.
    pub mtu: u32,
}

/// Of two `others` that claim the same range or key, the earlier one keeps it.
pub fn plan<'a>(own: &'a Peer, others: &'a [Peer]) -> Plan<'a> {
    let mut paths = BTreeMap::new();
    let mut keys = BTreeSet::from_iter(own.key());
    for peer in others.iter().filter(|peer| !peer.is_refused && !peer.addresses.is_empty()) {
        let is_copy = peer.key().is_some_and(|key| !keys.insert(key));
        for range in peer.ranges.iter().filter(|range| !covers(range, own)) {
            let path = if is_copy {
                Path::Unreachable(
                    "it has the WireGuard key of another node: delete its wireguard.key and restart it",
                )
            } else {
                choose(own, peer, *range)
            };
            paths.entry(*range).or_insert((peer, path));
        }
    }
    Plan { own, mtu: mtu(own, paths.values()), paths }
}

/// The address that the host-local plugin leaves to the node.
pub fn gateway(range: IpNet) -> IpAddr {
    match range {
        IpNet::V4(range) => range.network().saturating_add(1).into(),
        IpNet::V6(range) => range.network().saturating_add(1).into(),
    }
}

impl Plan<'_> {
    /// The ranges behind `tunnel`, each with its node and that node's address.
    pub fn through(&self, tunnel: Tunnel) -> impl Iterator<Item = (IpNet, &Peer, IpAddr)> {
        self.paths.iter().filter_map(move |(range, (peer, path))| match path {
            Path::Through(used, endpoint) if *used == tunnel => Some((*range, *peer, *endpoint)),
            Path::Through(..) | Path::Direct(_) | Path::Unreachable(_) => None,
        })
    }

    /// The pod ranges of all nodes, merged.
    pub fn pod_ranges(&self, cluster_ranges: &[IpNet]) -> Vec<IpNet> {
        // With a cluster range that holds the machines too, the WireGuard guard would cut them off.
        let cluster =
            cluster_ranges.iter().filter(|range| !self.own.addresses.iter().any(|one| range.contains(one)));
        IpNet::aggregate(&cluster.chain(&self.own.ranges).chain(self.paths.keys()).copied().collect())
    }

    pub fn needs(&self, tunnel: Tunnel) -> bool {
        match tunnel {
            Tunnel::Vxlan | Tunnel::Vxlan6 => self.through(tunnel).next().is_some(),
            Tunnel::WireGuard => self.own.key().is_some(),
        }
    }

    pub fn complaints(&self) -> BTreeSet<String> {
        let complaint = |(peer, path): &(&Peer, Path)| match path {
            Path::Unreachable(why) => {
                Some(format!("the pods of node {} cannot be reached: {why}", peer.name))
            }
            Path::Direct(_) | Path::Through(..) => None,
        };
        self.paths.values().filter_map(complaint).collect()
    }
}

impl Tunnel {
    pub const ALL: [Self; 3] = [Self::Vxlan, Self::Vxlan6, Self::WireGuard];

    pub fn name(self) -> &'static str {
        match self {
            Self::Vxlan => "balsa-vxlan",
            Self::Vxlan6 => "balsa-vxlan6",
            Self::WireGuard => "balsa-wg",
        }
    }

    fn overhead_bytes(self, endpoint: IpAddr) -> u32 {
        let ip_and_udp = if endpoint.is_ipv4() { 20 + 8 } else { 40 + 8 };
        match self {
            // Its header and the inner Ethernet header.
            Self::Vxlan | Self::Vxlan6 => ip_and_udp + 8 + 14,
            // Its header and the authentication tag.
            Self::WireGuard => ip_and_udp + 16 + 16,
        }
    }
}

fn choose(own: &Peer, peer: &Peer, range: IpNet) -> Path {
    let is_encrypted = own.key().is_some();
    if is_encrypted != peer.key().is_some() {
        return Path::Unreachable("only one of the two nodes encrypts: give all the same --pod-network");
    }
    let (here, there) = (own.address_like(range.addr()), peer.address_like(range.addr()));
    if own.offer.is_none() || peer.offer.is_none() {
        let lack =
            Path::Unreachable("it lacks an InternalIP of its pods' family: give it one with --node-ip");
        return there.map_or(lack, Path::Direct);
    }
    if let Some((here, there)) = here.zip(there)
        && !is_encrypted
        && own.has_on_link(there)
        && peer.has_on_link(here)
    {
        return Path::Direct(there);
    }
    // IPv4 sorts first, and has the smaller header.
    match own.addresses.iter().filter_map(|address| peer.address_like(*address)).min() {
        Some(endpoint) if is_encrypted => Path::Through(Tunnel::WireGuard, endpoint),
        Some(endpoint @ IpAddr::V4(_)) => Path::Through(Tunnel::Vxlan, endpoint),
        Some(endpoint @ IpAddr::V6(_)) => Path::Through(Tunnel::Vxlan6, endpoint),
        None => Path::Unreachable("the two nodes share no address family: give them one with --node-ip"),
    }
}

/// A route to such a range would cut this node off from its pods or its link.
fn covers(range: &IpNet, own: &Peer) -> bool {
    own.ranges.iter().any(|ours| ours.contains(range) || range.contains(ours))
        || own.addresses.iter().any(|address| range.contains(address))
}

fn mtu<'a>(own: &Peer, paths: impl Iterator<Item = &'a (&'a Peer, Path)>) -> u32 {
    let of_link = |node: &Peer| node.offer.as_ref().map_or(ETHERNET_MTU, |offer| offer.mtu);
    let of_path = |(peer, path): &(&Peer, Path)| match path {
        Path::Through(tunnel, endpoint) => {
            Some(of_link(own).min(of_link(peer)).saturating_sub(tunnel.overhead_bytes(*endpoint)))
        }
        Path::Direct(_) => peer.offer.as_ref().map(|offer| offer.mtu),
        Path::Unreachable(_) => None,
    };
    let has_ipv6 = own.ranges.iter().any(|range| range.addr().is_ipv6());
    paths.filter_map(of_path).fold(of_link(own), u32::min).max(if has_ipv6 {
        IPV6_MIN_MTU
    } else {
        IPV4_MIN_MTU
    })
}
