//! After the healing, a time comes when only the leases of nodes are written.

use balsa_chaos_engine::properties::Check;

use super::require;
use crate::sim::controllers::history::{History, Write};

/// Longer than the controllers' timers for silent nodes, missed nodes and own writes.
const QUIET_MS: u64 = 70_000;

pub fn check(history: &History, check: &mut Check) {
    let Some(ended_ms) = history.ended_ms else { return };
    let recent = recent_write(history, ended_ms).map(|write| format!("{write}, long after the healing"));
    require(check, recent.is_none(), || recent.unwrap_or_default());
}

pub fn recent_write(history: &History, now_ms: u64) -> Option<&Write> {
    let last = history.writes.iter().rfind(|write| write.kind() != "Lease")?;
    (last.at_ms + QUIET_MS > now_ms).then_some(last)
}
