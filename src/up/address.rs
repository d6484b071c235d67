//! Finds the address of this machine. Nothing here sends a packet.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};

use anyhow::{Context, Result};

use crate::machine::State;

/// TEST-NET-1, which only the default route covers.
const THE_WORLD: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));

/// Keeps the remembered address while the machine has it. Otherwise it takes that of the route to the cluster.
pub fn find(state: &State) -> Result<IpAddr> {
    let former = state.place.address;
    if !former.is_loopback() && is_held(former) {
        return Ok(former);
    }
    let urls = state.view.apiservers.iter().chain(&state.view.store_endpoints);
    let known = urls.filter_map(|url| Some(url.strip_prefix("https://")?.parse::<SocketAddr>().ok()?.ip()));
    let found = known.chain([THE_WORLD]).find_map(source_towards);
    found.or(state.is_sole().then_some(Ipv4Addr::LOCALHOST.into())).with_context(|| {
        format!("this machine has lost its address {former} and has no route to its cluster: bring the network up, or give --node-ip")
    })
}

pub fn is_held(address: IpAddr) -> bool {
    let mut held = nix::ifaddrs::getifaddrs().into_iter().flatten().filter_map(|interface| interface.address);
    held.any(|held| {
        held.as_sockaddr_in().is_some_and(|v4| v4.ip() == address)
            || held.as_sockaddr_in6().is_some_and(|v6| v6.ip() == address)
    })
}

fn source_towards(target: IpAddr) -> Option<IpAddr> {
    let any: IpAddr =
        if target.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    socket.connect((target, 9)).ok()?;
    Some(socket.local_addr().ok()?.ip()).filter(|source| !source.is_loopback())
}
