//! Writes the leader's decisions into each batch, since apply may depend on nothing but the entry and the state.
//!
//! The leader decides the time, the level that the batch needs, and the shortest time to live of its leases.

use std::sync::Arc;
use std::time::UNIX_EPOCH;

use balsa_wire::store::command::Op;

use super::types::EncodedBatch;
use crate::apply::lease_grant;
use crate::cluster::{MemberTable, level};
use crate::host::{self, watch};
use crate::protocol::Batch;

/// Cheap to clone.
#[derive(Clone)]
pub struct LeaderStamp {
    pub table: watch::Receiver<Arc<MemberTable>>,
    pub min_lease_ttl_seconds: i64,
}

impl LeaderStamp {
    /// Stamps and encodes the batch. Only the leader calls this, just before it appends the batch.
    pub(crate) fn encode(&self, batch: &mut Batch) -> EncodedBatch {
        let unix_ms = unix_ms_now();
        let level = level::usable(&self.table.borrow());
        for command in &mut batch.commands {
            command.base.unix_ms = unix_ms;
            if let Some(Op::LeaseGrant(request)) = &mut command.base.op {
                lease_grant::decide(request, self.min_lease_ttl_seconds);
            }
        }
        EncodedBatch { bytes: batch.write(level) }
    }
}

pub fn unix_ms_now() -> i64 {
    let since_epoch = host::wall_clock().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since_epoch.as_millis()).unwrap_or(i64::MAX)
}
