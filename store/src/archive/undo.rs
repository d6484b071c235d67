//! Packs a replaced version into an undo record, and restores versions from such records.

use balsa_wire::etcd::mvccpb::KeyValue;
use bytes::Bytes;
use zstd_safe::{CCtx, DCtx};

use super::record::{self, Undo};
use crate::backend::{BackendError, Column, Cursor, View};
use crate::key_range::successor;
use crate::limits::ARCHIVE_WHOLE_VALUE_EVERY;
use crate::mvcc::read::{corrupt, decode};
use crate::mvcc::{Live, codec, key_value};
use crate::revision::Revision;

const ZSTD_LEVEL: i32 = 1;

#[derive(Default)]
pub struct Packer(CCtx<'static>);

impl std::fmt::Debug for Packer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Packer")
    }
}

impl Packer {
    /// `new_value` is empty for a deletion.
    pub fn pack(&mut self, replaced: &Live, value: &[u8], new_value: &[u8]) -> Undo {
        // zstd would parse a dictionary that starts with its magic number.
        let is_usable =
            !new_value.is_empty() && !new_value.starts_with(&zstd_safe::MAGIC_DICTIONARY.to_le_bytes());
        let is_difference = is_usable && replaced.version % ARCHIVE_WHOLE_VALUE_EVERY != 0;
        let mut packed = Vec::with_capacity(zstd_safe::compress_bound(value.len()));
        self.0
            .compress_using_dict(&mut packed, value, if is_difference { new_value } else { b"" }, ZSTD_LEVEL)
            .expect("the buffer has room for the worst case");
        let Live { modified, create_revision, version, lease } = *replaced;
        Undo {
            mod_revision: modified.main,
            create_revision,
            version,
            lease,
            is_difference,
            packed,
            ..Undo::default()
        }
    }
}

pub struct Restorer<'a> {
    view: &'a dyn View,
    cursor: Box<dyn Cursor + 'a>,
    newest: Revision,
    zstd: DCtx<'static>,
}

impl<'a> Restorer<'a> {
    /// It reads the undo records before `end`.
    pub fn new(view: &'a dyn View, end: &[u8]) -> Result<Self, BackendError> {
        let cursor = view.cursor(Column::Meta, &record::undo_prefix(b""), end);
        Ok(Self { view, cursor, newest: record::newest(view)?, zstd: DCtx::create() })
    }

    /// The version of `key` just after `at`. `live` is the revision of the live version, in case that the key has not changed since.
    pub fn version_at(
        &mut self,
        key: &[u8],
        at: Revision,
        live: Option<Revision>,
    ) -> Result<Option<KeyValue>, BackendError> {
        let prefix = record::undo_prefix(key);
        self.cursor.seek(&successor(&record::undo_key(key, at)))?;
        let (mut chain, mut base) = (Vec::new(), live.filter(|live| *live <= at));
        while self.cursor.item().is_some_and(|(found, _)| found.starts_with(&prefix))
            && let Some((revision, undo)) = record::current::<Undo>(&*self.cursor)?
            && revision <= self.newest
        {
            // The changes between were forgotten.
            if chain.is_empty() && undo.mod_revision > at.main {
                return Ok(None);
            }
            base = undo.is_difference.then_some(revision);
            chain.push(undo);
            if base.is_none() {
                break;
            }
            self.cursor.next()?;
        }
        let newest = base.map(|revision| self.stored(key, revision)).transpose()?;
        chain.iter().rev().try_fold(newest, |after, undo| self.before(key, undo, after.as_ref()))
    }

    /// The version before a change, given the version after it.
    pub fn before(
        &mut self,
        key: &[u8],
        undo: &Undo,
        after: Option<&KeyValue>,
    ) -> Result<Option<KeyValue>, BackendError> {
        if undo.mod_revision == 0 {
            return Ok(None);
        }
        let damaged = || corrupt(Column::Meta, &record::undo_prefix(key));
        let base: &[u8] = if undo.is_difference { &after.ok_or_else(damaged)?.value } else { b"" };
        let length = zstd_safe::get_frame_content_size(&undo.packed).ok().flatten();
        let length = length.and_then(|length| u32::try_from(length).ok()).ok_or_else(damaged)?;
        let mut value = Vec::with_capacity(length as usize);
        self.zstd.decompress_using_dict(&mut value, &undo.packed, base).map_err(|_| damaged())?;
        let Undo { mod_revision, create_revision, version, lease, .. } = *undo;
        let key = Bytes::copy_from_slice(key);
        Ok(Some(KeyValue { key, create_revision, mod_revision, version, value: value.into(), lease }))
    }

    fn stored(&self, key: &[u8], revision: Revision) -> Result<KeyValue, BackendError> {
        let at = codec::kv_key(key, revision);
        let bytes = self.view.get(Column::Kv, &at)?.ok_or_else(|| corrupt(Column::Kv, &at))?;
        let record = decode(Column::Kv, &at, bytes)?;
        Ok(key_value(Bytes::copy_from_slice(key), revision, record.meta, record.payload))
    }
}
