//! The command line of each part. `balsa up` composes the part's own flags, and the lab relies on its defaults.

use std::net::Ipv4Addr;

use super::init::DATA;
use crate::topology::{Role, Topology};

pub const SERVICE_RANGE: &str = "10.96.0.0/16";
pub const POD_RANGE: &str = "10.244.0.0/16";
/// On the machines' link, above the last worker.
const LOAD_BALANCER_RANGE: &str = "10.214.0.200-10.214.0.239";
const API_PORT: u16 = 6443;
const STORE_PORT: u16 = 2379;
const PEER_PORT: u16 = 2380;

/// The line that prepares the first machine. The others get these settings when they join.
pub fn founding(topology: &Topology) -> Vec<String> {
    let mut line =
        words(&format!("up --no-start --local-storage=false --load-balancer-range={LOAD_BALANCER_RANGE}"));
    line.extend(topology.addresses_of(Role::Balancer).iter().map(|address| format!("--tls-san={address}")));
    line
}

/// The line that runs one part in a process of its own, so that a fault can strike it alone.
pub fn only(role: Role) -> Vec<String> {
    words(&format!("up --only={} --log-level=info", role.name()))
}

/// Tells a member without data who the others are. `state` is `new` or `existing`.
pub fn initial_cluster(topology: &Topology, state: &str) -> Vec<String> {
    let members = topology.machines().into_iter().filter(|plan| plan.roles.contains(&Role::Store));
    let members: Vec<_> = members.map(|plan| format!("{}={}", plan.name, peer_url(plan.address()))).collect();
    vec![
        format!("--store-arg=initial-cluster={}", members.join(",")),
        format!("--store-arg=initial-cluster-state={state}"),
    ]
}

/// The arguments of `lab` for the balancer.
pub fn balancer(topology: &Topology) -> Vec<String> {
    let mut line = words(&format!("balancer --listen=0.0.0.0:{API_PORT} --ca-file={DATA}/ca.crt"));
    line.extend(
        topology.addresses_of(Role::Apiserver).iter().map(|server| format!("--server={server}:{API_PORT}")),
    );
    line
}

pub fn words(line: &str) -> Vec<String> {
    line.split_whitespace().map(str::to_owned).collect()
}

pub fn store_url(address: Ipv4Addr) -> String {
    format!("https://{address}:{STORE_PORT}")
}

pub fn peer_url(address: Ipv4Addr) -> String {
    format!("https://{address}:{PEER_PORT}")
}
