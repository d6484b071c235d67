//! Reads of the far past: one walk over the versions of a range.

use std::collections::BTreeMap;

use balsa_proto::etcd::mvccpb::KeyValue;
use bytes::Bytes;

use super::codec::{self, Kind};
use super::read::{Bound, Pending, ReadError, corrupt, decode};
use super::{KeyRange, key_value};
use crate::backend::{BackendError, Column, Cursor, View};
use crate::limits::STEPS_BEFORE_SEEK;

/// One walk over the versions of the range: of each key the newest at or before `revision`, unless it is a delete.
pub(super) fn scan_at(
    view: &dyn View,
    range: &KeyRange,
    revision: i64,
    bound: Bound,
) -> Result<Vec<KeyValue>, ReadError> {
    let lower = codec::kv_lower_bound(range.start());
    let upper = range.end_bound().map(|end| codec::kv_lower_bound(&end)).unwrap_or_default();
    let mut cursor = view.cursor(Column::Kv, &lower, &upper);
    cursor.seek(&lower)?;
    let (mut rows, mut row_bytes) = (Vec::new(), 0);
    while let Some((at, bytes)) = cursor.item() {
        let (prefix, modified) = codec::split_kv_revision(at).ok_or_else(|| corrupt(Column::Kv, at))?;
        let prefix = prefix.to_vec();
        if modified.main > revision {
            let mut newest_allowed = prefix.clone();
            newest_allowed.extend_from_slice(&(!revision).to_be_bytes());
            advance(&mut *cursor, &newest_allowed)?;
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
        let mut past_key = prefix;
        past_key.extend_from_slice(&[0xff; 13]);
        // A step behind the oldest version would pass the tombstones of all compacted ones.
        if record.meta.version == 1 { advance(&mut *cursor, &past_key)? } else { cursor.seek(&past_key)? }
    }
    Ok(rows)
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
