//! Chooses this machine's ports for Gateways that have a Service.
//!
//! The choice is never read from the Service, whose namespace could then take another Gateway's port. It starts at a hash, so
//! that a restart usually makes the same choice.

use std::collections::{BTreeMap, BTreeSet};

use sha2::{Digest, Sha256};

use crate::gateway_api::Gateway;
use crate::limits::{PORTS, TARGET_PORTS};
use crate::world::GatewayObjects;

/// By [`key`].
pub type TargetPorts = BTreeMap<String, u16>;

pub fn key(gateway: &Gateway, port: u16) -> String {
    format!("{}:{port}", gateway.metadata.uid.as_deref().unwrap_or_default())
}

pub fn listener_ports(gateway: &Gateway) -> BTreeSet<u16> {
    gateway.spec.listeners.iter().filter(|it| it.is_http()).map(|it| it.port).collect()
}

/// A port stays assigned for as long as its listener exists.
pub fn assign(assigned: &mut TargetPorts, objects: &GatewayObjects, is_free: impl Fn(u16) -> bool) {
    let (mut wanted, mut taken) = (Vec::new(), BTreeSet::new());
    for gateway in &objects.gateways {
        match objects.service_type(gateway) {
            Some(_) => wanted.extend(listener_ports(gateway).into_iter().map(|port| key(gateway, port))),
            None => taken.extend(listener_ports(gateway)),
        }
    }
    assigned.retain(|key, _| wanted.contains(key));
    wanted.retain(|key| !assigned.contains_key(key));
    taken.extend(assigned.values());
    for key in wanted.into_iter().take(PORTS.saturating_sub(assigned.len())) {
        let (hash, count) = (Sha256::digest(&key), TARGET_PORTS.len());
        let first = usize::from(u16::from_le_bytes([hash[0], hash[1]])) % count;
        let port =
            TARGET_PORTS.cycle().skip(first).take(count).find(|port| taken.insert(*port) && is_free(*port));
        assigned.extend(port.map(|port| (key, port)));
    }
}
