//! Reads of the far past: one walk over the versions of a range.
//!
//! The walk also meets keys that were deleted before the revision, and their tombstones. It gives up when those keys, or the
//! tombstones before one key, would cost more than a replay of the changes since the revision.

use std::collections::BTreeMap;

use balsa_wire::etcd::mvccpb::KeyValue;
use bytes::Bytes;

use super::codec::{self, Kind};
use super::read::{Bound, Pending, ReadError, corrupt, decode};
use super::{KeyRange, key_value};
use crate::backend::{BackendError, Column, Cursor, View};
use crate::limits::{REPLAY_REVISIONS_PER_ROW, STEPS_BEFORE_SEEK};

/// How much a walk may pass that is not part of its answer.
#[derive(Debug, Clone, Copy)]
pub(super) struct Allowance {
    /// Keys that were not live at the revision, in the whole walk.
    keys: usize,
    /// Tombstones, in one move of the cursor.
    tombstones: usize,
}

impl Allowance {
    pub const UNLIMITED: Self = Self { keys: usize::MAX, tombstones: usize::MAX };

    /// Allows about as much work as a replay of `revisions` would be, for a walk that expects `rows`.
    pub fn of(revisions: usize, rows: usize) -> Self {
        let tombstones = (revisions / rows.max(1)).max(STEPS_BEFORE_SEEK);
        Self { keys: revisions / REPLAY_REVISIONS_PER_ROW, tombstones }
    }
}

/// Returns the newest version of each key at or before `revision`, unless it is a delete. Returns `None` if the allowance runs out.
pub(super) fn scan_at(
    view: &dyn View,
    range: &KeyRange,
    revision: i64,
    bound: Bound,
    allowance: Allowance,
) -> Result<Option<Vec<KeyValue>>, ReadError> {
    let lower = codec::kv_lower_bound(range.start());
    let upper = range.end_bound().map(|end| codec::kv_lower_bound(&end)).unwrap_or_default();
    let mut cursor = view.short_cursor(Column::Kv, &upper, allowance.tombstones);
    cursor.seek(&lower)?;
    let (mut rows, mut row_bytes) = (Vec::new(), 0);
    let (mut current, mut keys) = (Vec::new(), 0);
    while let Some((at, bytes)) = cursor.item() {
        let (prefix, modified) = codec::split_kv_revision(at).ok_or_else(|| corrupt(Column::Kv, at))?;
        if prefix != current {
            if keys - rows.len() > allowance.keys {
                return Ok(None);
            }
            keys += 1;
            prefix.clone_into(&mut current);
        }
        if modified.main > revision {
            advance(&mut *cursor, &[&current[..], &(!revision).to_be_bytes()].concat())?;
            continue;
        }
        let record = decode(Column::Kv, at, Bytes::copy_from_slice(bytes))?;
        if record.meta.kind == Kind::Put {
            let (key, modified) = codec::parse_kv_key(at).ok_or_else(|| corrupt(Column::Kv, at))?;
            row_bytes += key.len() + record.payload.len();
            rows.push(key_value(key.into(), modified, record.meta, record.payload));
            if rows.len() == bound.rows || row_bytes >= bound.bytes {
                break;
            }
        }
        let past_key = [&current[..], &[0xff; 13]].concat();
        // A step behind the oldest version would pass the tombstones of all compacted ones.
        if record.meta.version == 1 { advance(&mut *cursor, &past_key)? } else { cursor.seek(&past_key)? }
    }
    Ok((!cursor.gave_up()).then_some(rows))
}

/// To the first key at or after `target`, by steps while it is near.
fn advance(cursor: &mut dyn Cursor, target: &[u8]) -> Result<(), BackendError> {
    for _ in 0..STEPS_BEFORE_SEEK {
        cursor.next()?;
        if cursor.item().is_none_or(|(key, _)| key >= target) {
            return Ok(());
        }
    }
    cursor.seek(target)
}

/// Lays the writer's own newer records over what the backend held.
pub(super) fn overlay(
    rows: Vec<KeyValue>,
    pending: &Pending,
    range: &KeyRange,
    revision: i64,
    limit: usize,
) -> Result<Vec<KeyValue>, ReadError> {
    let mut merged: BTreeMap<Bytes, Option<KeyValue>> =
        rows.into_iter().map(|row| (row.key.clone(), Some(row))).collect();
    let mut seen = None;
    for (at, bytes) in pending.range(Bytes::from(codec::kv_lower_bound(range.start()))..) {
        let (key, modified) = codec::parse_kv_key(at).ok_or_else(|| corrupt(Column::Kv, at))?;
        if !range.contains(&key) {
            break;
        }
        if modified.main > revision || seen.as_ref() == Some(&key) {
            continue;
        }
        let record = decode(Column::Kv, at, bytes.clone())?;
        let row = (record.meta.kind == Kind::Put)
            .then(|| key_value(Bytes::copy_from_slice(&key), modified, record.meta, record.payload));
        merged.insert(Bytes::copy_from_slice(&key), row);
        seen = Some(key);
    }
    let rows = merged.into_values().flatten();
    Ok(if limit == 0 { rows.collect() } else { rows.take(limit).collect() })
}
