//! Fetches the values of one list, in key order.
//!
//! The index names each record. A value comes from the cache, by a few steps of a cursor where records lie side by side, or by a
//! point read where history lies between them (docs/design/store.md).

use bytes::Bytes;

use super::Live;
use super::codec::{self, Kind, Record};
use super::read::{Pending, ReadError, Reader, corrupt};
use super::value_cache::{self, ValueCache};
use crate::backend::{BackendError, Column, Cursor, View};
use crate::limits::{
    POINT_READS_BEFORE_SEEK, STEPS_BEFORE_SEEK, VALUE_CACHE_LIST_BYTES, VALUE_CACHE_SNAPSHOT_ROWS,
};
use crate::revision::Revision;

pub struct Values<'a> {
    view: &'a dyn View,
    /// Finds live records. Made at the first value that is not in memory.
    cursor: Option<Box<dyn Cursor + 'a>>,
    /// Finds superseded records.
    past: Option<Box<dyn Cursor + 'a>>,
    /// Point reads that are left until the cursor gets another try.
    point_reads: usize,
    pending: Option<&'a Pending>,
    cache: Option<&'a ValueCache>,
    snapshot: Option<value_cache::Snapshot>,
    rows: usize,
    /// The weight of the values so far.
    bytes: usize,
    /// A buffer for the key of a record.
    at: Vec<u8>,
}

impl<'a> Values<'a> {
    pub fn new(reader: &Reader<'a>, view: &'a dyn View) -> Self {
        let (pending, cache) = (reader.pending, reader.cache());
        Self {
            view,
            cursor: None,
            past: None,
            point_reads: 0,
            pending,
            cache,
            snapshot: None,
            rows: 0,
            bytes: 0,
            at: Vec::new(),
        }
    }

    /// Calls `read` once with the value that `key` got at `modified`. Keys must ascend from call to call.
    pub fn read<T>(
        &mut self,
        key: &[u8],
        modified: Revision,
        mut read: impl FnMut(&[u8]) -> T,
    ) -> Result<T, ReadError> {
        let cache = self.cache.filter(|_| self.bytes < VALUE_CACHE_LIST_BYTES);
        self.rows += 1;
        if self.rows == VALUE_CACHE_SNAPSHOT_ROWS || cache.is_none() {
            self.snapshot = cache.map(ValueCache::snapshot);
        }
        if let Some(value) = self.snapshot.as_ref().and_then(|snapshot| snapshot.get(modified)) {
            self.bytes += value_cache::weight(value);
            return Ok(read(value));
        }
        let mut weighed = |value: &[u8]| (value_cache::weight(value), read(value));
        let (weight, result) = match cache.and_then(|cache| cache.read(modified, |value| weighed(value))) {
            Some(cached) => cached,
            None => self.stored(key, modified, |value| {
                if let Some(cache) = cache {
                    cache.insert(modified, value.len(), || Bytes::copy_from_slice(value));
                }
                weighed(value)
            })?,
        };
        self.bytes += weight;
        Ok(result)
    }

    /// Calls `read` with the version of `key` that was live at `revision`, unless there was none.
    pub fn read_at<T>(
        &mut self,
        key: &[u8],
        revision: i64,
        read: impl FnOnce(&Live, &[u8]) -> T,
    ) -> Result<Option<T>, ReadError> {
        codec::kv_key_into(key, Revision::last_of(revision), &mut self.at);
        let (prefix, _) = codec::split_kv_revision(&self.at).expect("the key was just made");
        let from = (std::ops::Bound::Included(&self.at[..]), std::ops::Bound::Unbounded);
        let pending = self.pending.and_then(|pending| pending.range::<[u8], _>(from).next());
        let found = match pending.filter(|(at, _)| at.starts_with(prefix)) {
            Some((at, record)) => Some((&at[..], &record[..])),
            None => {
                let cursor = self.past.get_or_insert_with(|| self.view.cursor(Column::Kv, &[], &[]));
                cursor.seek(&self.at)?;
                cursor.item().filter(|(at, _)| at.starts_with(prefix))
            }
        };
        let Some((at, record)) = found else { return Ok(None) };
        let parts = || {
            Some((codec::split_kv_revision(at)?.1, Record::decode_meta(record)?, Record::payload(record)?))
        };
        let (modified, meta, value) = parts().ok_or_else(|| corrupt(Column::Kv, at))?;
        let live = Live {
            modified,
            create_revision: meta.create_revision,
            version: meta.version,
            lease: meta.lease,
        };
        Ok((meta.kind == Kind::Put).then(|| read(&live, value)))
    }

    fn stored<T>(
        &mut self,
        key: &[u8],
        modified: Revision,
        read: impl FnOnce(&[u8]) -> T,
    ) -> Result<T, ReadError> {
        codec::kv_key_into(key, modified, &mut self.at);
        let at = &self.at[..];
        let value = |record: &[u8]| Ok(read(Record::payload(record).ok_or_else(|| corrupt(Column::Kv, at))?));
        if let Some(record) = self.pending.and_then(|pending| pending.get(at)) {
            return value(record);
        }
        if self.point_reads == 0 {
            let cursor = match &mut self.cursor {
                Some(cursor) => cursor,
                none => {
                    let cursor = none.insert(self.view.short_cursor(Column::Kv, &[], STEPS_BEFORE_SEEK));
                    cursor.seek(at)?;
                    cursor
                }
            };
            if let Some(record) = step_to(&mut **cursor, at)? {
                return value(record);
            }
            (self.cursor, self.point_reads) = (None, POINT_READS_BEFORE_SEEK);
        }
        self.point_reads -= 1;
        value(&self.view.get(Column::Kv, at)?.ok_or(ReadError::Vanished)?)
    }
}

/// Returns the record at exactly `at` if it is within a few steps.
fn step_to<'c>(cursor: &'c mut dyn Cursor, at: &[u8]) -> Result<Option<&'c [u8]>, BackendError> {
    for _ in 0..STEPS_BEFORE_SEEK {
        match cursor.item() {
            Some((key, _)) if key < at => cursor.next()?,
            _ => break,
        }
    }
    Ok(cursor.item().filter(|(key, _)| *key == at).map(|(_, record)| record))
}
