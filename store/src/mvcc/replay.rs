//! Reads of the present and the near past: the index of live keys, corrected by the changes since the revision.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use balsa_proto::etcd::mvccpb::KeyValue;
use bytes::Bytes;

use super::codec::{self, Kind, Meta, Record};
use super::read::{Bound, ReadError, Reader, corrupt, decode, log_record};
use super::values::Values;
use super::{KeyRange, key_value};
use crate::backend::{Column, View};
use crate::revision::Revision;

impl Reader<'_> {
    pub(super) fn rows_by_replay(
        &self,
        view: &dyn View,
        range: &KeyRange,
        revision: i64,
        bound: Bound,
    ) -> Result<Vec<KeyValue>, ReadError> {
        let changed = self.changed_since(view, range, revision)?;
        let mut former = changed.iter().filter_map(|(key, was_live)| was_live.then_some(&key[..])).peekable();
        let mut values = Values::new(self, view);
        let (mut rows, mut bytes) = (Vec::new(), 0);
        let mut add = |row: Result<Option<KeyValue>, ReadError>| match row {
            Err(error) => ControlFlow::Break(Err(error)),
            Ok(None) => ControlFlow::Continue(()),
            Ok(Some(row)) => {
                bytes += row.key.len() + row.value.len();
                rows.push(row);
                let is_full = rows.len() == bound.rows || bytes >= bound.bytes;
                if is_full { ControlFlow::Break(Ok(())) } else { ControlFlow::Continue(()) }
            }
        };
        let stopped = self.index.visit(range, &mut |key, live| {
            while let Some(earlier) = former.next_if(|former| *former <= key) {
                add(self.version_at(view, earlier, revision))?;
            }
            if live.modified.main > revision {
                return ControlFlow::Continue(());
            }
            add(values.read(key, live.modified, |value| {
                let (key, value) = (Bytes::copy_from_slice(key), Bytes::copy_from_slice(value));
                Some(key_value(key, live.modified, live.meta(), value))
            }))
        });
        let rest = || former.try_for_each(|key| add(self.version_at(view, key, revision))).break_value();
        stopped.or_else(rest).transpose()?;
        Ok(rows)
    }

    pub(super) fn count_by_replay(
        &self,
        view: &dyn View,
        range: &KeyRange,
        revision: i64,
    ) -> Result<usize, ReadError> {
        let mut count = self.index.count(range);
        for (key, was_live) in self.changed_since(view, range, revision)? {
            count = count + usize::from(was_live) - usize::from(self.index.get(&key).is_some());
        }
        Ok(count)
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
