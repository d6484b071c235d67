//! Writes the archive's records into the batches of apply. It never reads one, so the result does not depend on how entries are batched.

use balsa_wire::archive::change::Kind;
use balsa_wire::archive::envelope::Erase;
use balsa_wire::archive::{ConfigureRequest, Election, Keep, Moment, Origin, Policy};
use prost::Message;

use super::record::{self, Entry, Undo};
use super::room::Rooms;
use super::undo::Packer;
use super::{policy, timeline};
use crate::backend::{Backend, BackendError, Column, WriteBatch};
use crate::error::Error;
use crate::limits::{ARCHIVE_BATCH_BYTES, ARCHIVE_ELECTIONS};
use crate::mvcc::read::ReadError;
use crate::mvcc::write::{Changed, Writer};
use crate::mvcc::{Mvcc, codec};
use crate::revision::Revision;

#[derive(Debug)]
pub struct Recorder {
    pub rooms: Rooms,
    mvcc: Mvcc,
    policy: Policy,
    /// The offset of the next entry.
    offset: u64,
    /// The latest time so far.
    unix_ms: i64,
    packer: Packer,
}

impl Recorder {
    pub fn load(backend: &dyn Backend, mvcc: Mvcc) -> Result<Self, BackendError> {
        timeline::remove_unfinished(backend)?;
        let (policy, last) = backend.read(|view| {
            let policy = policy::load(view)?;
            let last = timeline::last(view, &policy)?;
            Ok((policy, last))
        })?;
        let unix_ms = last.unix_ms.max(policy::horizon(&policy).unix_ms);
        mvcc.publish_archive_policy(&policy);
        let rooms = backend.read(Rooms::load)?;
        Ok(Self { rooms, mvcc, policy, offset: last.offset + last.bytes, unix_ms, packer: Packer::default() })
    }

    /// Records the changes of one command.
    pub fn record(
        &mut self,
        writer: &mut Writer,
        changes: &[Changed],
        origin: &Origin,
        unix_ms: i64,
    ) -> Result<(), ReadError> {
        if !self.fits(writer, changes)? {
            let horizon = Moment { revision: writer.revision(), unix_ms: self.unix_ms.max(unix_ms) };
            tracing::warn!(
                revision = horizon.revision,
                "a member has no room to archive this change, so the history up to it was dropped"
            );
            self.trim(writer, horizon);
            return Ok(());
        }
        // A small command can replace any amount of data.
        let mut ahead = WriteBatch::default();
        for change in changes {
            let key = &change.kv.key;
            let undo = match (policy::kept(&self.policy, key).0, &change.replaced) {
                (Keep::Nothing, _) => continue,
                (Keep::Origins, _) | (Keep::Versions, None) => Undo::default(),
                (Keep::Versions, Some(replaced)) => {
                    let value = writer.replaced_value(&self.mvcc, key, replaced)?;
                    self.packer.pack(replaced, &value, &change.kv.value)
                }
            };
            let undo = Undo { action: origin.action.clone(), ..undo };
            // A cause is older than its effect, so every chain of causes ends.
            let cause = if (0..change.revision.main).contains(&origin.cause) { origin.cause } else { 0 };
            self.unix_ms = self.unix_ms.max(unix_ms);
            let mut entry = Entry {
                key: key.clone(),
                kind: kind_of(change).into(),
                unix_ms: self.unix_ms,
                origin: Some(Origin { cause, ..origin.clone() }),
                ..Entry::default()
            };
            let (entry_key, undo_key) =
                (record::entry_key(change.revision), record::undo_key(key, change.revision));
            entry.bytes =
                (entry_key.len() + entry.encoded_len() + undo_key.len() + undo.encoded_len()) as u64;
            entry.offset = self.offset;
            self.offset += entry.bytes;
            let batch =
                if writer.batch().size_bytes() < ARCHIVE_BATCH_BYTES { writer.batch() } else { &mut ahead };
            batch.put(Column::Meta, entry_key, entry.encode_to_vec());
            batch.put(Column::Meta, undo_key, undo.encode_to_vec());
            if ahead.size_bytes() >= ARCHIVE_BATCH_BYTES {
                self.mvcc.version().backend.write(&std::mem::take(&mut ahead))?;
            }
        }
        if !ahead.is_empty() {
            self.mvcc.version().backend.write(&ahead)?;
        }
        Ok(())
    }

    /// It counts uncompressed bytes, because releases may compress differently. A single key needs no more room than a put.
    fn fits(&self, writer: &Writer, changes: &[Changed]) -> Result<bool, ReadError> {
        let Some(room) = self.rooms.smallest(writer.members()).filter(|_| changes.len() > 1) else {
            return Ok(true);
        };
        let mut bytes = 0;
        for Changed { kv, replaced, .. } in changes {
            if let (Keep::Versions, Some(replaced)) = (policy::kept(&self.policy, &kv.key).0, replaced) {
                bytes += (kv.key.len() + writer.replaced_value(&self.mvcc, &kv.key, replaced)?.len()) as u64;
            }
            if bytes > room {
                return Ok(false);
            }
        }
        Ok(true)
    }

    pub fn configure(
        &mut self,
        writer: &mut Writer,
        request: &ConfigureRequest,
        unix_ms: i64,
    ) -> Result<(), Error> {
        self.policy =
            policy::configured(&self.policy, request, Moment { revision: writer.revision(), unix_ms })?;
        self.save(writer);
        Ok(())
    }

    /// Only hides the changes. Each member removes their records in the background.
    pub fn trim(&mut self, writer: &mut Writer, horizon: Moment) {
        if (policy::horizon(&self.policy).revision..=writer.revision()).contains(&horizon.revision) {
            self.policy.horizon = Some(horizon);
            self.save(writer);
        }
    }

    pub fn elected(&mut self, writer: &mut Writer, election: Election) {
        let elections = &mut self.policy.elections;
        elections.push(election);
        elections.drain(..elections.len().saturating_sub(ARCHIVE_ELECTIONS));
        self.save(writer);
    }

    fn save(&mut self, writer: &mut Writer) {
        self.unix_ms = self.unix_ms.max(policy::horizon(&self.policy).unix_ms);
        writer.batch().put(Column::Meta, record::POLICY, self.policy.encode_to_vec());
        self.mvcc.publish_archive_policy(&self.policy);
    }

    /// The positions must be the oldest of their key, since older records depend on newer ones.
    pub fn erase(&self, writer: &mut Writer, erase: &Erase) {
        for at in erase.positions.iter().copied().map(record::revision) {
            writer.batch().delete(Column::Meta, record::entry_key(at));
            writer.batch().delete(Column::Meta, record::undo_key(&erase.key, at));
        }
        // The newest entry may be gone. This one has no key, and lets a restart find the same time and offset.
        let marker = Entry { unix_ms: self.unix_ms, offset: self.offset, ..Entry::default() };
        let at = record::entry_key(Revision::new(writer.revision(), u32::MAX - 1));
        writer.batch().put(Column::Meta, at, marker.encode_to_vec());
    }
}

fn kind_of(change: &Changed) -> Kind {
    match (change.kind, &change.replaced) {
        (codec::Kind::Delete, _) => Kind::Deleted,
        (codec::Kind::Put, None) => Kind::Created,
        (codec::Kind::Put, Some(_)) => Kind::Updated,
    }
}
