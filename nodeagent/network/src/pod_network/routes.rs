//! Routes to the pod ranges of the other nodes: compares ours in the kernel with those wanted.

use std::collections::BTreeMap;
use std::net::IpAddr;

use futures::TryStreamExt;
use ipnet::IpNet;
use nix::errno::Errno;
use rtnetlink::RouteMessageBuilder;
use rtnetlink::packet_route::route::{
    RouteAddress, RouteAttribute, RouteMessage, RouteProtocol, RouteScope, RouteType,
};

use super::Error;
use super::netlink::{Netlink, unless};

/// Marks our routes; not one of the numbers that routing daemons use (/etc/iproute2/rt_protos).
pub const PROTOCOL: RouteProtocol = RouteProtocol::Other(98);

/// A hop with neither gateway nor tunnel refuses its packets, which would otherwise take the default route.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Hop {
    pub gateway: Option<IpAddr>,
    /// The index of the device.
    pub tunnel: Option<u32>,
}

pub type RouteTable = BTreeMap<IpNet, Hop>;

/// A route that fails does not stop the others; the first error is returned.
pub async fn apply(netlink: &Netlink, wanted: &RouteTable, tunnels: &[u32]) -> Result<(), Error> {
    let listing = netlink.handle.route().get(RouteMessage::default()).execute();
    let ours = listing.try_filter_map(|message| std::future::ready(Ok(parse(&message, tunnels))));
    let present: RouteTable = ours.try_collect().await.map_err(Error::ListRoutes)?;
    let mut result = Ok(());
    for destination in present.keys().filter(|range| !wanted.contains_key(*range)) {
        result = result.and(delete(netlink, *destination).await);
    }
    for (destination, hop) in wanted {
        if present.get(destination) != Some(hop) {
            result = result.and(put(netlink, *destination, *hop).await);
        }
    }
    result
}

async fn delete(netlink: &Netlink, destination: IpNet) -> Result<(), Error> {
    let message = route_to(destination).scope(RouteScope::NoWhere).kind(RouteType::Unspec).build();
    let removed = netlink.handle.route().del(message).execute().await;
    unless(removed, Errno::ESRCH).map_err(|source| Error::RemoveRoute { destination, source })
}

async fn put(netlink: &Netlink, destination: IpNet, hop: Hop) -> Result<(), Error> {
    let route = route_to(destination);
    let (route, words) = match (hop.gateway, hop.tunnel) {
        (None, None) => (route.kind(RouteType::Unreachable), "as unreachable".to_owned()),
        (Some(gateway), None) => (route, format!("through {gateway}")),
        (gateway, Some(index)) => {
            let route = if gateway.is_some_and(|one| one.is_ipv4()) { route.onlink() } else { route };
            (route.output_interface(index), "through its tunnel".to_owned())
        }
    };
    let mut message = route.build();
    message.attributes.extend(hop.gateway.map(|gateway| RouteAttribute::Gateway(gateway.into())));
    let added = netlink.handle.route().add(message).replace().execute().await;
    added.map_err(|source| Error::AddRoute { destination, hop: words, source })
}

fn route_to(destination: IpNet) -> RouteMessageBuilder<IpAddr> {
    RouteMessageBuilder::<IpAddr>::new()
        .protocol(PROTOCOL)
        .destination_prefix(destination.network(), destination.prefix_len())
        .expect("a network has a valid prefix")
}

fn parse(message: &RouteMessage, tunnels: &[u32]) -> Option<(IpNet, Hop)> {
    if message.header.protocol != PROTOCOL {
        return None;
    }
    let ip = |address: &RouteAddress| match address {
        RouteAddress::Inet(address) => Some(IpAddr::V4(*address)),
        RouteAddress::Inet6(address) => Some(IpAddr::V6(*address)),
        _ => None,
    };
    let (mut destination, mut hop) = (None, Hop::default());
    for attribute in &message.attributes {
        match attribute {
            RouteAttribute::Destination(address) => destination = ip(address),
            RouteAttribute::Gateway(address) => hop.gateway = ip(address),
            RouteAttribute::Oif(index) if tunnels.contains(index) => hop.tunnel = Some(*index),
            _ => {}
        }
    }
    Some((IpNet::new(destination?, message.header.destination_prefix_length).ok()?, hop))
}
