//! Refuses a `--control-plane-vip` that is in use, when the only control plane first gets it or takes it over.
//!
//! A copy of a live cluster would otherwise wait as a candidate, and win the address at that cluster's next failover.

use super::{Findings, Settings};
use crate::cluster::machines::State;

pub fn check(Settings { layout, state, args }: &Settings, findings: &mut Findings) {
    let Some(vip) = state.served_vip().filter(|_| state.is_sole()) else { return };
    // `balsa config set` has checked its value, and only a running machine can undo it.
    let before = State::find(layout).ok().flatten().and_then(|saved| {
        State { cluster: args.shared.applied_to(&saved.cluster).ok()?, ..saved }.served_vip()
    });
    if before.is_none_or(|before| before.ip() != vip.ip())
        && let Err(error) = crate::machine::vip::check_unused(*vip.ip())
    {
        findings.fatal(format!("{error:#}"));
    }
}
