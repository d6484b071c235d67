//! Saves the index in `meta` from time to time, so that a start reads only the changes that came later.
//!
//! ```text
//! saved_index                    revision, number of keys
//! saved_index/<revision><part>   keys in order, each with its metadata
//! ```
//! The head is written after its parts, and the state reaches the disk in the order of its writes. So a head names a whole index.
//! It is usable until a compaction passes its revision, since that removes later deletes from `log`.
//! These records are a cache. Each member writes its own, hashes skip them, and older releases ignore them.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::{Buf, BufMut};
use prost::encoding::{decode_varint, encode_varint};

use super::{Index, KeyRange, Live, Version, prefix_end};
use crate::backend::{Backend, BackendError, Column, View, WriteBatch};
use crate::host::{self, Thread};
use crate::limits::{SAVE_INDEX_CHANGES, SAVED_INDEX_PART_BYTES};
use crate::revision::Revision;

/// The key of the head, and the beginning of all other keys.
pub(super) const HEAD: &[u8] = b"saved_index";

fn parts_of(revision: i64) -> Vec<u8> {
    [HEAD, b"/", &revision.to_be_bytes()].concat()
}

fn head(view: &dyn View) -> Result<Option<(i64, u64)>, BackendError> {
    Ok(view
        .get(Column::Meta, HEAD)?
        .and_then(|mut bytes| bytes.try_get_i64().ok().zip(bytes.try_get_u64().ok())))
}

/// Returns the saved index and its revision, if it is usable.
pub(super) fn load(view: &dyn View, compact_revision: i64) -> Result<Option<(Index, i64)>, BackendError> {
    let Some((revision, keys)) = head(view)?.filter(|(revision, _)| *revision >= compact_revision) else {
        return Ok(None);
    };
    let (prefix, mut outcome) = (parts_of(revision), Ok(()));
    let mut cursor = view.bulk_cursor(Column::Meta, &prefix, &prefix_end(&prefix));
    cursor.seek(&prefix)?;
    let parts = std::iter::from_fn(|| {
        let (_, mut part) = cursor.item().filter(|_| outcome.is_ok())?;
        let entries = Vec::from_iter(std::iter::from_fn(|| decode(&mut part)));
        outcome = cursor.next();
        Some(entries)
    });
    let index = Index::default().merged(parts.flatten().map(|(key, live)| (key, Some(live))));
    outcome.map(|()| (index.len() as u64 == keys).then_some((index, revision)))
}

fn encode(key: &[u8], live: &Live, out: &mut Vec<u8>) {
    for number in [
        live.modified.main,
        live.modified.sub.into(),
        live.create_revision,
        live.version,
        live.lease,
        key.len() as i64,
    ] {
        encode_varint(number.cast_unsigned(), out);
    }
    out.put_slice(key);
}

fn decode(bytes: &mut &[u8]) -> Option<(Arc<[u8]>, Live)> {
    let mut number = || decode_varint(bytes).ok().map(u64::cast_signed);
    let modified = Revision::new(number()?, number()?.try_into().ok()?);
    let live = Live { modified, create_revision: number()?, version: number()?, lease: number()? };
    let length: usize = number()?.try_into().ok()?;
    Some((bytes.split_off(..length)?.into(), live))
}

fn save(version: &Version, stop: &AtomicBool) -> Result<(), BackendError> {
    let (prefix, mut number, mut part) = (parts_of(version.revision), 0_u32, Vec::new());
    let mut write = |part| {
        number += 1;
        let mut batch = WriteBatch::default();
        batch.put(Column::Meta, [&prefix[..], &number.to_be_bytes()].concat(), part);
        version.backend.write(&batch)
    };
    let interrupted = version.index.visit(&KeyRange::all(), &mut |key, live| {
        encode(key, live, &mut part);
        let written =
            if part.len() < SAVED_INDEX_PART_BYTES { Ok(()) } else { write(std::mem::take(&mut part)) };
        if written.is_err() || stop.load(Ordering::Relaxed) {
            ControlFlow::Break(written)
        } else {
            ControlFlow::Continue(())
        }
    });
    if let Some(outcome) = interrupted {
        return outcome;
    }
    write(part)?;
    let mut batch = deletes(&*version.backend, |key| !key.starts_with(&prefix))?;
    batch.put(
        Column::Meta,
        HEAD,
        [version.revision, version.index.len() as i64].map(i64::to_be_bytes).concat(),
    );
    version.backend.write(&batch)
}

fn discard(version: &Version, _stop: &AtomicBool) -> Result<(), BackendError> {
    version.backend.write(&deletes(&*version.backend, |_| true)?)
}

fn deletes(backend: &dyn Backend, is_obsolete: impl Fn(&[u8]) -> bool) -> Result<WriteBatch, BackendError> {
    backend.read(|view| {
        let (mut batch, mut cursor) =
            (WriteBatch::default(), view.bulk_cursor(Column::Meta, HEAD, &prefix_end(HEAD)));
        cursor.seek(HEAD)?;
        while let Some((key, _)) = cursor.item() {
            if is_obsolete(key) {
                batch.delete(Column::Meta, key.to_vec());
            }
            cursor.next()?;
        }
        Ok(batch)
    })
}

/// Decides when the index is saved, and does that on a thread. Dropping this stops the thread and waits for it.
#[derive(Debug)]
pub(crate) struct IndexSaver {
    /// The revision of the saved index.
    saved: Option<i64>,
    /// The revision after which a start would read all changes.
    base: i64,
    /// At least this many changes follow `base`.
    changes: u64,
    /// The thread holds a clone while it works.
    stop: Arc<AtomicBool>,
    thread: Option<Thread>,
}

impl IndexSaver {
    pub fn load(version: &Version) -> Result<Self, BackendError> {
        let saved = version.backend.read(head)?.map(|(revision, _)| revision);
        let base = saved.unwrap_or(0).max(version.compact_revision);
        Ok(Self { saved, base, changes: version.revision.abs_diff(base), stop: Arc::default(), thread: None })
    }

    /// Call this with each version once it is in the backend, and with the number of its new changes.
    pub fn note(&mut self, version: &Version, changes: usize) {
        self.changes += changes as u64;
        if version.compact_revision > self.base {
            self.base = version.compact_revision;
            self.changes = version.revision.abs_diff(self.base);
        }
        if Arc::strong_count(&self.stop) > 1 {
            return;
        }
        if self.changes >= SAVE_INDEX_CHANGES.max(2 * version.index.len() as u64) {
            (self.saved, self.base, self.changes) = (Some(version.revision), version.revision, 0);
            self.spawn(version.clone(), save);
        } else if self.saved.take_if(|saved| *saved < version.compact_revision).is_some() {
            self.spawn(version.clone(), discard);
        }
    }

    fn spawn(&mut self, version: Version, work: fn(&Version, &AtomicBool) -> Result<(), BackendError>) {
        let warn = |error: &(dyn std::error::Error + 'static)| {
            tracing::warn!(error, "the saved index was not updated, so the next start may take longer")
        };
        let stop = self.stop.clone();
        let work = async move { work(&version, &stop).unwrap_or_else(|error| warn(&error)) };
        self.thread = host::spawn_thread("save-index", work).inspect_err(|error| warn(error)).ok();
    }
}

impl Drop for IndexSaver {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            thread.join();
        }
    }
}

#[cfg(test)]
#[path = "saved_index_test.rs"]
mod tests;
