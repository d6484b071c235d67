//! A vxlan device and its peers. It learns and floods nothing: each step of a packet is a static entry.
//!
//! ```text
//!  pod range ──route──► next hop ──neighbour──► MAC of the node ──forwarding entry──► address of the node
//! ```
//! The constants and [`mac`] are a wire format: agents of all versions must share them.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv6Addr};

use futures::TryStreamExt;
use ipnet::IpNet;
use rtnetlink::LinkVxlan;
use rtnetlink::packet_route::AddressFamily;
use rtnetlink::packet_route::link::{InfoData, InfoVxlan, LinkAttribute, LinkInfo, LinkMessage};
use rtnetlink::packet_route::neighbour::{NeighbourAttribute, NeighbourFlags, NeighbourMessage};
use sha2::{Digest, Sha256};

use super::Error;
use super::netlink::{Netlink, index_of};
use super::plan::{Plan, Tunnel, gateway};

/// Linux's default, which firewalls for Flannel and Cilium have open.
pub const PORT: u16 = 8472;
pub const NETWORK_ID: u32 = 0xba15a;
/// Unicast and locally administered.
const MAC_PREFIX: u8 = 0x62;

type Mac = [u8; 6];

/// Returns the index of the device. The plan must need `tunnel`.
pub async fn ensure(netlink: &Netlink, tunnel: Tunnel, plan: &Plan<'_>) -> Result<u32, Error> {
    let (name, own_mac) = (tunnel.name(), mac(&plan.own.name));
    // Peers accept no other source than this node's address.
    let source = plan.through(tunnel).find_map(|(.., endpoint)| plan.own.address_like(endpoint));
    let source = match source.expect("a tunnel is chosen for a family that both nodes have") {
        IpAddr::V4(address) => InfoVxlan::Local(address),
        IpAddr::V6(address) => InfoVxlan::Local6(address),
    };
    let present = match index_of(name) {
        Some(index) => netlink.link(index).await?,
        None => None,
    };
    if !present.is_some_and(|link| is_current(&link, own_mac, &source)) {
        netlink.remove_link(name).await?;
        let device = LinkVxlan::new(name, NETWORK_ID).port(PORT).learning(false).append_info_data(source);
        let added = netlink.handle.link().add(device.address(own_mac.to_vec()).build()).execute().await;
        added.map_err(Error::link("create", name))?;
    }
    let index = netlink.set_up(name, plan.mtu).await?;
    set_peers(netlink, index, tunnel, plan).await.map_err(Error::link("set the peers of", name))?;
    Ok(index)
}

/// The address never goes over the wire. For IPv6 it is link-local, which the kernel accepts as a gateway on any device.
pub fn next_hop(range: IpNet, node_name: &str) -> IpAddr {
    let mut link_local = Ipv6Addr::new(0xfe80, 0, 0, 0, 0, 0, 0, 0).octets();
    link_local[10..].copy_from_slice(&mac(node_name));
    if range.addr().is_ipv4() { gateway(range) } else { link_local.into() }
}

pub fn mac(node_name: &str) -> Mac {
    let mut mac = [MAC_PREFIX; 6];
    mac[1..].copy_from_slice(&Sha256::digest(node_name)[..5]);
    mac
}

fn is_current(link: &LinkMessage, mac: Mac, source: &InfoVxlan) -> bool {
    let has_source =
        |info: &LinkInfo| matches!(info, LinkInfo::Data(InfoData::Vxlan(all)) if all.contains(source));
    link.attributes.contains(&LinkAttribute::Address(mac.to_vec()))
        && link
            .attributes
            .iter()
            .any(|one| matches!(one, LinkAttribute::LinkInfo(all) if all.iter().any(has_source)))
}

async fn set_peers(
    netlink: &Netlink,
    index: u32,
    tunnel: Tunnel,
    plan: &Plan<'_>,
) -> Result<(), rtnetlink::Error> {
    let neighbours = netlink.handle.neighbours();
    let mut wanted = BTreeSet::new();
    for (range, peer, endpoint) in plan.through(tunnel) {
        let mac = mac(&peer.name);
        neighbours
            .add_bridge(index, &mac)
            .flags(NeighbourFlags::Own)
            .destination(endpoint)
            .replace()
            .execute()
            .await?;
        neighbours
            .add(index, next_hop(range, &peer.name))
            .link_layer_address(&mac)
            .replace()
            .execute()
            .await?;
        wanted.insert(mac);
    }
    for family in [AddressFamily::Unspec, AddressFamily::Bridge] {
        let entries: Vec<_> = neighbours.get().set_address_family(family).execute().try_collect().await?;
        for entry in entries {
            if entry.header.ifindex == index && peer_mac(&entry).is_some_and(|mac| !wanted.contains(&mac)) {
                neighbours.del(entry).execute().await?;
            }
        }
    }
    Ok(())
}

fn peer_mac(entry: &NeighbourMessage) -> Option<Mac> {
    entry.attributes.iter().find_map(|one| match one {
        NeighbourAttribute::LinkLayerAddress(mac) if mac.starts_with(&[MAC_PREFIX]) => {
            mac[..].try_into().ok()
        }
        _ => None,
    })
}
