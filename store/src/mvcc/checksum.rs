//! A running checksum of the records that etcd's operations have written since cluster version 3.
//!
//! It is stored with the applied position, so it outlives restarts and travels with snapshots. Once two members differ, they
//! differ at every later entry. **A change to what it covers, or to the bytes of those records, needs a new cluster version.**

use std::collections::VecDeque;

use crc32c::crc32c_append;
use parking_lot::Mutex;

use super::load::{MEMBER_PREFIX, REMOVED_MEMBER_PREFIX};
use crate::backend::{Change, Column};
use crate::limits::RECENT_CHECKSUMS;

pub(crate) fn extend(mut checksum: u32, records: &[Change]) -> u32 {
    for record in records {
        let (column, key, value) = match record {
            Change::Put { column, key, value } => (*column, key, &value[..]),
            Change::Delete { column, key } => (*column, key, &b"deleted"[..]),
        };
        // `log` repeats `kv`. The records of members may differ, because older releases dropped fields of them.
        let is_member = column == Column::Meta
            && (key.starts_with(MEMBER_PREFIX) || key.starts_with(REMOVED_MEMBER_PREFIX));
        if column != Column::Log && !is_member {
            checksum = crc32c_append(crc32c_append(checksum, key), value);
        }
    }
    checksum
}

/// The checksums after the last entries, for members that lag.
#[derive(Debug, Default)]
pub(crate) struct Checksums(Mutex<Recent>);

#[derive(Debug, Default)]
struct Recent {
    log_index: u64,
    newest_first: VecDeque<u32>,
}

impl Checksums {
    pub fn reset(&self, log_index: u64, checksum: u32) {
        *self.0.lock() = Recent { log_index, newest_first: [checksum].into() };
    }

    /// `log_index` follows the last one.
    pub fn push(&self, log_index: u64, checksum: u32) {
        let mut recent = self.0.lock();
        recent.log_index = log_index;
        recent.newest_first.truncate(RECENT_CHECKSUMS - 1);
        recent.newest_first.push_front(checksum);
    }

    /// The log index, and the checksum after that entry.
    pub fn newest(&self) -> (u64, u32) {
        let recent = self.0.lock();
        (recent.log_index, recent.newest_first.front().copied().unwrap_or(0))
    }

    pub fn at(&self, log_index: u64) -> Option<u32> {
        let recent = self.0.lock();
        let age = usize::try_from(recent.log_index.checked_sub(log_index)?).ok()?;
        recent.newest_first.get(age).copied()
    }
}
