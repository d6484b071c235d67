//! Refuses a `--control-plane-vip` that is in use, when a cluster is founded or restored with it, or first gets it.
//!
//! A copy of a live cluster would otherwise wait as a candidate, and win the address at that cluster's next failover.

use std::io;
use std::net::Ipv4Addr;

use balsa_network::announce::floating::Candidate;

use super::{Findings, Settings};
use crate::machine::State;

pub fn check(Settings { layout, state, .. }: &Settings, findings: &mut Findings) {
    let address_of = |state: &State| state.served_vip().map(|vip| *vip.ip());
    let Some(address) = address_of(state).filter(|_| state.is_sole()) else { return };
    if matches!(State::find(layout), Ok(Some(saved)) if address_of(&saved) == Some(address)) {
        return;
    }
    match other_holder(address) {
        Ok(None) => {}
        Ok(Some(mac)) => findings.fatal(format!(
            "--control-plane-vip {address} is in use by the host {mac}: stop that host, choose another address, or give --control-plane-vip= for none"
        )),
        Err(error) => findings.fatal(format!("--control-plane-vip {address}: {error}")),
    }
}

fn other_holder(address: Ipv4Addr) -> io::Result<Option<String>> {
    let probe = async { Candidate::open(address)?.other_holder().await };
    tokio::task::block_in_place(|| tokio::runtime::Handle::current().block_on(probe))
}
