//! Parses `--control-plane-vip`, and checks it against the other settings.

use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};

use anyhow::{Result, ensure};
use balsa_controller_runtime::local_provider::AddressRange;

use crate::cluster::machines::State;

/// The value of the flag. An empty one clears the setting.
#[derive(Debug, Clone, Copy)]
pub struct Vip(Option<Ipv4Addr>);

pub fn parse(text: &str) -> Result<Vip, &'static str> {
    let is_special =
        |ip: &Ipv4Addr| ip.is_loopback() || ip.is_unspecified() || ip.is_multicast() || ip.is_broadcast();
    match text.parse().ok().filter(|ip| !is_special(ip)) {
        None if !text.is_empty() => {
            Err("give an unused IPv4 address of the control planes' subnet, without a port or prefix")
        }
        address => Ok(Vip(address)),
    }
}

pub fn apply(given: Option<Vip>, state: &mut State) -> Result<()> {
    let (kept, own_port) = (state.cluster.control_plane_vip, state.place.secure_port);
    let address = given.map_or(kept.map(|vip| *vip.ip()), |Vip(address)| address);
    // Other control planes serve the address on the port that it has.
    let port = kept.filter(|_| !state.is_sole()).map_or(own_port, |vip| vip.port());
    state.cluster.control_plane_vip = address.map(|address| SocketAddrV4::new(address, port));
    check(state)
}

pub fn check(state: &State) -> Result<()> {
    let Some(vip) = state.cluster.control_plane_vip else { return Ok(()) };
    let (address, port) = (*vip.ip(), vip.port());
    ensure!(
        port == state.place.secure_port || state.served_vip().is_none(),
        "--control-plane-vip {address} needs the same port on every control plane: give --secure-port {port}"
    );
    let ip = IpAddr::V4(address);
    let mut balanced =
        state.cluster.load_balancer_ranges.iter().flat_map(|range| range.parse::<AddressRange>());
    for (is_taken, owner) in [
        (state.place.addresses().iter().any(|own| own == ip), "this machine"),
        (state.cluster.ranges().any(|range| range.contains(&ip)), "the range of pods or Services"),
        (balanced.any(|range| range.overlaps(address.into())), "--load-balancer-range"),
    ] {
        ensure!(!is_taken, "--control-plane-vip {address} belongs to {owner}: it must be an unused address");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_flag_on_a_control_plane_that_has_joined() {
        for (given, port, expected) in [
            (None, 6443, "https://10.0.0.9:6443"),
            (Some("10.0.0.8"), 6443, "https://10.0.0.8:6443"),
            (Some(""), 7443, "None"),
            (None, 7443, "give --secure-port 6443"),
            (Some("10.0.0.1"), 6443, "belongs to this machine"),
            (Some("10.96.0.7"), 6443, "pods or Services"),
            (Some("10.0.0.241"), 6443, "--load-balancer-range"),
        ] {
            let mut state = State::first("m2");
            state.token_id = Some("abcdef".into());
            (state.place.address, state.place.secure_port) = ([10, 0, 0, 1].into(), port);
            state.cluster.control_plane_vip = "10.0.0.9:6443".parse().ok();
            state.cluster.load_balancer_ranges = vec!["10.0.0.240/28".into()];
            let outcome = apply(given.map(|text| parse(text).unwrap()), &mut state);
            let said = format!("{:?}", outcome.map(|()| state.cluster.endpoint_url()));
            assert!(said.contains(expected), "{given:?}: {said}");
        }
        for bad in ["fd00::1", "10.0.0.9:6443", "10.0.0.9/24", "api.example", "127.0.0.2", "0.0.0.0"] {
            assert!(parse(bad).is_err(), "{bad}");
        }
    }
}
