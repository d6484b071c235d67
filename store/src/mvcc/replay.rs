//! Reads of the present and the near past: the index of live keys, corrected by the changes since the revision.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use balsa_wire::etcd::mvccpb::KeyValue;
use bytes::Bytes;

use super::codec::{self, Kind, Meta, Record};
use super::read::{Bound, ReadError, Reader, corrupt, decode, log_record};
use super::values::Values;
use super::{KeyRange, Live, key_value};
use crate::backend::{Column, View};
use crate::limits::REPLAY_REVISIONS_PER_ROW;
use crate::revision::Revision;

/// One range at one revision.
pub(super) struct Replay<'a> {
    reader: &'a Reader<'a>,
    view: &'a dyn View,
    range: &'a KeyRange,
    revision: i64,
    /// The keys of the range that changed after the revision, and whether each was live at it.
    changed: BTreeMap<Vec<u8>, bool>,
}

impl Replay<'_> {
    pub fn count(&self) -> usize {
        let index = self.reader.index;
        self.changed.iter().fold(index.count(self.range), |count, (key, was_live)| {
            count + usize::from(*was_live) - usize::from(index.get(key).is_some())
        })
    }

    /// Calls `row` with each key, its metadata and its value, in key order, until it breaks.
    pub fn visit(
        &self,
        mut row: impl FnMut(&[u8], &Live, &[u8]) -> ControlFlow<()>,
    ) -> Result<(), ReadError> {
        let mut former =
            self.changed.iter().filter_map(|(key, was_live)| was_live.then_some(&key[..])).peekable();
        let mut values = Values::new(self.reader, self.view);
        let mut visit = |key: &[u8], unchanged: Option<&Live>| {
            let flow = match unchanged {
                Some(live) => values.read(key, live.modified, |value| row(key, live, value)).map(Some),
                None => values.read_at(key, self.revision, |live, value| row(key, live, value)),
            };
            match flow {
                Ok(None | Some(ControlFlow::Continue(()))) => ControlFlow::Continue(()),
                ended => ControlFlow::Break(ended.map(drop)),
            }
        };
        let stopped = self.reader.index.visit(self.range, &mut |key, live| {
            while let Some(earlier) = former.next_if(|former| *former <= key) {
                visit(earlier, None)?;
            }
            if live.modified.main > self.revision {
                ControlFlow::Continue(())
            } else {
                visit(key, Some(live))
            }
        });
        stopped.or_else(|| former.try_for_each(|key| visit(key, None)).break_value()).unwrap_or(Ok(()))
    }

    pub fn rows(&self, bound: Bound) -> Result<Vec<KeyValue>, ReadError> {
        let (mut rows, mut bytes) = (Vec::new(), 0);
        self.visit(|key, live, value| {
            bytes += key.len() + value.len();
            let (key, value) = (Bytes::copy_from_slice(key), Bytes::copy_from_slice(value));
            rows.push(key_value(key, live.modified, live.meta(), value));
            let is_full = rows.len() == bound.rows || bytes >= bound.bytes;
            if is_full { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
        Ok(rows)
    }
}

impl Reader<'_> {
    pub(super) fn replay<'a>(
        &'a self,
        view: &'a dyn View,
        range: &'a KeyRange,
        revision: i64,
    ) -> Result<Replay<'a>, ReadError> {
        Ok(Replay {
            reader: self,
            view,
            range,
            revision,
            changed: self.changed_since(view, range, revision)?,
        })
    }

    /// Whether a replay is cheaper than a scan for `limit` rows of the range; 0 means all.
    pub(super) fn is_near(&self, range: &KeyRange, revision: i64, limit: usize) -> bool {
        revision == self.revision
            || self.revision - revision
                <= (self.expected_rows(range, limit) * REPLAY_REVISIONS_PER_ROW) as i64
    }

    /// Estimates the rows of a past read from the keys that live now.
    pub(super) fn expected_rows(&self, range: &KeyRange, limit: usize) -> usize {
        let live = self.index.count(range);
        if limit == 0 { live } else { live.min(limit) }
    }

    /// Finds the version of `key` that was live at `revision`, with one seek.
    pub(super) fn version_at(
        &self,
        view: &dyn View,
        key: &[u8],
        revision: i64,
    ) -> Result<Option<KeyValue>, ReadError> {
        let lower = Bytes::from(codec::kv_key(key, Revision::new(revision, u32::MAX)));
        let upper = Bytes::from([&codec::kv_prefix(key)[..], &[0xff; 13]].concat());
        let row = |at: &[u8], bytes: Bytes| {
            let (_, modified) = codec::split_kv_revision(at).ok_or_else(|| corrupt(Column::Kv, at))?;
            let Record { meta, payload } = decode(Column::Kv, at, bytes)?;
            Ok((meta.kind == Kind::Put)
                .then(|| key_value(Bytes::copy_from_slice(key), modified, meta, payload)))
        };
        let pending = self.pending.and_then(|pending| pending.range::<Bytes, _>(&lower..&upper).next());
        if let Some((at, bytes)) = pending {
            return row(at, bytes.clone());
        }
        let mut cursor = view.cursor(Column::Kv, &lower, &upper);
        cursor.seek(&lower)?;
        cursor.item().map_or(Ok(None), |(at, bytes)| row(at, Bytes::copy_from_slice(bytes)))
    }

    /// Returns the keys of the range that changed after `revision`, and whether each was live at it.
    fn changed_since(
        &self,
        view: &dyn View,
        range: &KeyRange,
        revision: i64,
    ) -> Result<BTreeMap<Vec<u8>, bool>, ReadError> {
        let mut changed = BTreeMap::new();
        if revision >= self.revision {
            return Ok(changed);
        }
        // The first change of a key decides: only a put of version 1 follows no live version.
        let mut note = |key: &[u8], meta: Meta| {
            if range.contains(key) && !changed.contains_key(key) {
                changed.insert(key.to_vec(), meta.kind == Kind::Delete || meta.version > 1);
            }
        };
        let lower = codec::log_key(Revision::new(revision + 1, 0));
        let upper = codec::log_key(Revision::new(self.revision + 1, 0));
        let mut cursor = view.cursor(Column::Log, &lower, &upper);
        cursor.seek(&lower)?;
        while let Some((at, bytes)) = cursor.item() {
            let (meta, key) = log_record(at, bytes)?;
            note(key, meta);
            cursor.next()?;
        }
        // Pending records are newer than the backend's. Backwards, the versions of a key come oldest first.
        for (at, bytes) in self.pending.into_iter().flatten().rev() {
            let (key, modified) = codec::parse_kv_key(at).ok_or_else(|| corrupt(Column::Kv, at))?;
            if modified.main > revision {
                note(&key, Record::decode_meta(bytes).ok_or_else(|| corrupt(Column::Kv, at))?);
            }
        }
        Ok(changed)
    }
}
