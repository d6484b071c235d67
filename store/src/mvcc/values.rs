//! Fetches the values of live keys for one list, in key order.
//!
//! The index names each record, so a value costs at most a few steps and one seek, however many old or removed versions
//! lie between two keys (docs/adr/0038-lists-skip-history.md).

use super::codec::{self, Record};
use super::read::{Pending, ReadError, Reader, corrupt};
use super::value_cache::{self, ValueCache};
use crate::backend::{BackendError, Column, Cursor, View};
use crate::limits::{STEPS_BEFORE_SEEK, VALUE_CACHE_LIST_BYTES};
use crate::revision::Revision;

pub struct Values<'a> {
    view: &'a dyn View,
    /// Made at the first value that is not in memory.
    cursor: Option<Box<dyn Cursor + 'a>>,
    pending: Option<&'a Pending>,
    cache: Option<&'a ValueCache>,
    /// The weight of the values so far.
    bytes: usize,
    /// A buffer for the key of a record.
    at: Vec<u8>,
}

impl<'a> Values<'a> {
    pub fn new(reader: &Reader<'a>, view: &'a dyn View) -> Self {
        let cache = reader.live.map(|mvcc| &mvcc.shared.values);
        Self { view, cursor: None, pending: reader.pending, cache, bytes: 0, at: Vec::new() }
    }

    /// Calls `read` once with the value that `key` got at `modified`. Keys must ascend from call to call.
    pub fn read<T>(
        &mut self,
        key: &[u8],
        modified: Revision,
        mut read: impl FnMut(&[u8]) -> T,
    ) -> Result<T, ReadError> {
        let cache = self.cache.filter(|_| self.bytes < VALUE_CACHE_LIST_BYTES);
        let mut read = |value: &[u8]| {
            self.bytes += value_cache::weight(value);
            read(value)
        };
        if let Some(result) = cache.and_then(|cache| cache.read(modified, &mut read)) {
            return Ok(result);
        }
        codec::kv_key_into(key, modified, &mut self.at);
        let record = match self.pending.and_then(|pending| pending.get(&self.at[..])) {
            Some(record) => &record[..],
            None => {
                let cursor = self.cursor.get_or_insert_with(|| self.view.short_cursor(Column::Kv));
                find(&mut **cursor, &self.at)?.ok_or(ReadError::Vanished)?
            }
        };
        let value = Record::payload(record).ok_or_else(|| corrupt(Column::Kv, &self.at))?;
        if let Some(cache) = cache {
            cache.insert(modified, value);
        }
        Ok(read(value))
    }
}

/// Moves the cursor to the record at exactly `at`.
fn find<'c>(cursor: &'c mut dyn Cursor, at: &[u8]) -> Result<Option<&'c [u8]>, BackendError> {
    for _ in 0..STEPS_BEFORE_SEEK {
        match cursor.item() {
            Some((key, _)) if key < at => cursor.next()?,
            _ => break,
        }
    }
    if cursor.item().is_none_or(|(key, _)| key < at) {
        cursor.seek(at)?;
    }
    Ok(cursor.item().filter(|(key, _)| *key == at).map(|(_, record)| record))
}
