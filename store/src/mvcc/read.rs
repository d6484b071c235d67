//! Reads at one revision: of the present and the near past through the index, of the far past through a scan of `kv`.
//!
//! The same code serves readers (a published [`Version`]) and the writer, whose newest records are still in the batch:
//! they come in as `pending` and are laid over what the backend holds.

use std::collections::BTreeMap;

use balsa_wire::etcd::mvccpb::KeyValue;
use bytes::Bytes;

use super::codec::{self, Record};
use super::far_past::{Allowance, overlay, scan_at};
use super::value_cache::ValueCache;
use super::{Index, KeyRange, Live, Mvcc, Version, key_value};
use crate::backend::{Backend, BackendError, Column, View};
use crate::error::Error;
use crate::limits::COUNT_REPLAY_CHANGES;

#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    #[error(transparent)]
    Client(#[from] Error),
    /// A record that the version needs was superseded and compacted meanwhile: read again on a newer version.
    #[error("a record was compacted during the read")]
    Vanished,
    #[error(transparent)]
    Backend(#[from] BackendError),
}

/// Records that are written but not yet in the backend, by `kv` key.
pub type Pending = BTreeMap<Bytes, Bytes>;

/// Everything a read needs, borrowed.
pub struct Reader<'a> {
    pub backend: &'a dyn Backend,
    pub index: &'a Index,
    /// The revision of the index: "now" for this reader.
    pub revision: i64,
    pub compact_revision: i64,
    pub pending: Option<&'a Pending>,
    /// Where to see compactions that were published after this reader was made. The writer needs none, since it publishes them
    /// itself.
    pub live: Option<&'a Mvcc>,
}

impl<'a> Reader<'a> {
    pub fn of(version: &'a Version, live: Option<&'a Mvcc>) -> Self {
        Self {
            backend: &*version.backend,
            index: &version.index,
            revision: version.revision,
            compact_revision: version.compact_revision,
            pending: None,
            live,
        }
    }

    /// The revision that a request means, or why it cannot be read.
    pub fn resolve(&self, requested: i64) -> Result<i64, Error> {
        match requested {
            ..=0 => Ok(self.revision),
            _ if requested > self.revision => Err(Error::FutureRev),
            _ if requested < self.compact_revision => Err(Error::Compacted),
            _ => Ok(requested),
        }
    }

    /// The same for a range of a transaction: there stock etcd takes 0 alone for the current revision, and a negative one
    /// is as far back as any.
    pub fn resolve_in_txn(&self, requested: i64) -> Result<i64, Error> {
        if requested < 0 && requested < self.compact_revision {
            return Err(Error::Compacted);
        }
        self.resolve(requested)
    }

    /// A live key with its value.
    pub fn live(&self, key: &[u8]) -> Result<Option<KeyValue>, ReadError> {
        let Some(live) = self.index.get(key) else { return Ok(None) };
        let value = self.value(key, live)?;
        Ok(Some(key_value(Bytes::copy_from_slice(key), live.modified, live.meta(), value)))
    }

    /// The writer has none: its newest revisions are not committed yet.
    pub(super) fn cache(&self) -> Option<&'a ValueCache> {
        self.live.map(|mvcc| &mvcc.shared.values)
    }

    pub(super) fn value(&self, key: &[u8], live: &Live) -> Result<Bytes, ReadError> {
        if let Some(value) = self.cache().and_then(|cache| cache.read(live.modified, Bytes::clone)) {
            return Ok(value);
        }
        let at = codec::kv_key(key, live.modified);
        let bytes = match self.pending.and_then(|pending| pending.get(&at[..])) {
            Some(bytes) => Some(bytes.clone()),
            None => self.backend.get(Column::Kv, &at)?,
        };
        let record = decode(Column::Kv, &at, bytes.ok_or(ReadError::Vanished)?)?;
        Ok(record.payload)
    }

    /// The version of a key that was live at `revision`, which must be a readable one.
    pub fn value_at(&self, key: &[u8], revision: i64) -> Result<Option<KeyValue>, ReadError> {
        if revision < 1 {
            return Ok(None);
        }
        if revision == self.revision || self.index.get(key).is_some_and(|live| live.modified.main <= revision)
        {
            return self.live(key);
        }
        self.viewing_at(revision, |view| self.version_at(view, key, revision))
    }

    /// The keys of the range that were live at `revision`, in key order; at most `limit` unless it is 0. Without
    /// `want_values` values may be left empty.
    pub fn rows(
        &self,
        range: &KeyRange,
        revision: i64,
        limit: usize,
        want_values: bool,
    ) -> Result<Vec<KeyValue>, ReadError> {
        if range.is_empty() {
            return Ok(Vec::new());
        }
        if revision == self.revision && !want_values {
            return Ok(self.index.range(range, limit).iter().map(|(key, live)| bare(key, live)).collect());
        }
        self.rows_within(range, revision, Bound { rows: limit, bytes: usize::MAX })
    }

    /// How many keys of the range were live at `revision`.
    pub fn count(&self, range: &KeyRange, revision: i64) -> Result<usize, ReadError> {
        if revision == self.revision || range.is_empty() {
            return Ok(if range.is_empty() { 0 } else { self.index.count(range) });
        }
        let is_near = self.revision - revision <= COUNT_REPLAY_CHANGES || self.is_near(range, revision, 0);
        if is_near && !range.is_single() {
            return self.viewing_at(revision, |view| Ok(self.replay(view, range, revision)?.count()));
        }
        Ok(self.rows(range, revision, 0, false)?.len())
    }

    /// Reads rows with their values, in the cheapest way for the age of the revision.
    pub(super) fn rows_within(
        &self,
        range: &KeyRange,
        revision: i64,
        bound: Bound,
    ) -> Result<Vec<KeyValue>, ReadError> {
        if range.is_single() {
            return Ok(self.value_at(range.start(), revision)?.into_iter().collect());
        }
        let is_near = self.is_near(range, revision, bound.rows);
        self.viewing_at(revision, |view| {
            if !is_near && let Some(rows) = self.scanned(view, range, revision, bound)? {
                return Ok(rows);
            }
            self.replay(view, range, revision)?.rows(bound)
        })
    }

    /// Returns `None` if the range holds so many deleted keys that a replay is cheaper.
    fn scanned(
        &self,
        view: &dyn View,
        range: &KeyRange,
        revision: i64,
        bound: Bound,
    ) -> Result<Option<Vec<KeyValue>>, ReadError> {
        let allowance =
            Allowance::of((self.revision - revision) as usize, self.expected_rows(range, bound.rows));
        let Some(pending) = self.pending else { return scan_at(view, range, revision, bound, allowance) };
        // Each pending record may delete one row.
        let rows = if bound.rows == 0 { 0 } else { bound.rows.saturating_add(pending.len()) };
        let stored = scan_at(view, range, revision, Bound { rows, ..bound }, allowance)?;
        stored.map(|stored| overlay(stored, pending, range, revision, bound.rows)).transpose()
    }

    /// Calls `read` with a view of the backend. For a past revision the view has all records that the revision needs.
    pub(super) fn viewing_at<T>(
        &self,
        revision: i64,
        mut read: impl FnMut(&dyn View) -> Result<T, ReadError>,
    ) -> Result<T, ReadError> {
        let mut read = |view: &dyn View| {
            // Records go only after their compact revision is published, so what is readable now is whole in `view`.
            if revision != self.revision && self.live.is_some_and(|mvcc| mvcc.compact_revision() > revision) {
                return Err(Error::Compacted.into());
            }
            read(view)
        };
        let mut outcome = None;
        self.backend.view(&mut |view| outcome = Some(read(view)))?;
        outcome.expect("a backend calls the reader exactly once")
    }
}

fn bare(key: &[u8], live: &Live) -> KeyValue {
    key_value(Bytes::copy_from_slice(key), live.modified, live.meta(), Bytes::new())
}

/// Where a walk ends before the range does.
#[derive(Debug, Clone, Copy)]
pub(super) struct Bound {
    /// 0: none.
    pub rows: usize,
    /// The bytes of keys and values. The row that reaches it is the last.
    pub bytes: usize,
}

pub(crate) fn log_record<'a>(at: &[u8], bytes: &'a [u8]) -> Result<(codec::Meta, &'a [u8]), BackendError> {
    let meta = Record::decode_meta(bytes).ok_or_else(|| corrupt(Column::Log, at))?;
    Ok((meta, Record::payload(bytes).ok_or_else(|| corrupt(Column::Log, at))?))
}

pub(crate) fn decode(column: Column, at: &[u8], bytes: Bytes) -> Result<Record, BackendError> {
    Record::decode(bytes).ok_or_else(|| corrupt(column, at))
}

pub(crate) fn corrupt(column: Column, at: &[u8]) -> BackendError {
    BackendError::Corrupt { column: column.name(), key: at.escape_ascii().to_string() }
}
