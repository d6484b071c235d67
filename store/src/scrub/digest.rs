//! Hashes what clients can read of a state.
//!
//! It leaves out all that healthy members need not share: records that a compaction or a trim has yet to remove, and the
//! compressed form of archived values. **A change to the result needs a new cluster version.**

use std::ops::ControlFlow;

use balsa_wire::archive::{ChangesRequest, Policy};
use prost::Message;

use crate::archive::{self, ArchiveError, changes, policy};
use crate::backend::{BackendError, Column, View};
use crate::key_range::{KeyRange, prefix_end, successor};
use crate::limits::SCRUB_PAGE_BYTES;
use crate::mvcc::Version;
use crate::mvcc::codec::{self, Kind, Record};
use crate::mvcc::read::{corrupt, log_record};
use crate::protocol::Digest;

const USERS: &[u8] = b"auth/";

#[derive(Debug, thiserror::Error)]
pub(crate) enum Interrupted {
    #[error("the scrub was cancelled")]
    Cancelled,
    #[error(transparent)]
    Unreadable(#[from] BackendError),
}

/// It is called between small pieces of work, and may pause or end the scrub.
type Rest<'a> = &'a mut dyn FnMut() -> ControlFlow<()>;

/// Decides by its key and value whether a record is hashed.
type Counts<'a> = &'a mut dyn FnMut(&[u8], &[u8]) -> Result<bool, BackendError>;

/// `version` is the one at which the view was taken.
pub(crate) fn of(view: &dyn View, version: &Version, rest: Rest<'_>) -> Result<Digest, Interrupted> {
    let mut reader = Reader { view, rest, hash: 0 };
    reader.versions(version)?;
    reader.log(version)?;
    reader.index(version)?;
    let keys = reader.take_hash();
    reader.scan(Column::Lease, b"", b"", &mut |_, _| Ok(true))?;
    let leases = reader.take_hash();
    reader.scan(Column::Meta, USERS, &prefix_end(USERS), &mut |_, _| Ok(true))?;
    let users = reader.take_hash();
    // The other records may differ, but they must read.
    reader.scan(Column::Meta, b"", b"", &mut |_, _| Ok(false))?;
    reader.archive()?;
    Ok(Digest { keys, leases, users, archive: reader.take_hash() })
}

struct Reader<'a> {
    view: &'a dyn View,
    rest: Rest<'a>,
    hash: u32,
}

impl Reader<'_> {
    /// Of the versions up to the compact revision, only a key's newest can be read.
    fn versions(&mut self, version: &Version) -> Result<(), Interrupted> {
        let mut finished_key = Vec::new();
        self.scan(Column::Kv, b"", b"", &mut |at, value| {
            let parsed = codec::split_kv_revision(at).zip(Record::decode_meta(value));
            let ((key, revision), meta) = parsed.ok_or_else(|| corrupt(Column::Kv, at))?;
            if revision.main > version.compact_revision {
                return Ok(true);
            }
            let is_newest = key != finished_key;
            key.clone_into(&mut finished_key);
            Ok(is_newest && meta.kind == Kind::Put)
        })
    }

    fn log(&mut self, version: &Version) -> Result<(), Interrupted> {
        self.scan(Column::Log, b"", b"", &mut |at, value| {
            let revision = codec::parse_log_key(at).ok_or_else(|| corrupt(Column::Log, at))?;
            let (_, key) = log_record(at, value)?;
            Ok(revision.main > version.compact_revision
                || version.index.get(key).is_some_and(|live| live.modified == revision))
        })
    }

    fn index(&mut self, version: &Version) -> Result<(), Interrupted> {
        self.add(&version.revision.to_be_bytes());
        let cancelled = version.index.visit(&KeyRange::all(), &mut |key, live| {
            self.add(&codec::log_key(live.modified));
            self.add(&Record::encode(live.meta(), key));
            (self.rest)()
        });
        cancelled.map_or(Ok(()), |()| Err(Interrupted::Cancelled))
    }

    fn archive(&mut self) -> Result<(), Interrupted> {
        let policy = policy::load(self.view)?;
        self.add(&policy.encode_to_vec());
        self.changes(&policy, ChangesRequest::default())?;
        let mut from = Vec::new();
        while let Some(key) = archive::first_key_from(self.view, &from)? {
            from = successor(&key);
            self.changes(
                &policy,
                ChangesRequest { key: key.into(), with_values: true, ..ChangesRequest::default() },
            )?;
        }
        Ok(())
    }

    fn changes(&mut self, policy: &Policy, mut request: ChangesRequest) -> Result<(), Interrupted> {
        loop {
            self.rest()?;
            let page = match changes::read_under(self.view, policy, &request) {
                Ok(page) => page,
                Err(ArchiveError::Backend(error)) => return Err(error.into()),
                Err(ArchiveError::NotKept | ArchiveError::TooOld(_) | ArchiveError::Future(_)) => {
                    return Ok(());
                }
            };
            page.changes.iter().for_each(|change| self.add(&change.encode_to_vec()));
            request.from = page.next;
            if request.from.is_none() {
                return Ok(());
            }
        }
    }

    fn scan(
        &mut self,
        column: Column,
        lower: &[u8],
        upper: &[u8],
        counts: Counts<'_>,
    ) -> Result<(), Interrupted> {
        let mut next = Some(lower.to_vec());
        while let Some(from) = next {
            self.rest()?;
            // One cursor for the whole scan would keep replaced files on the disk.
            let mut cursor = self.view.bulk_cursor(column, &from, upper);
            cursor.seek(&from)?;
            let mut bytes = 0;
            while let Some((key, value)) = cursor.item().filter(|_| bytes < SCRUB_PAGE_BYTES) {
                bytes += key.len() + value.len();
                if counts(key, value)? {
                    self.add(key);
                    self.add(value);
                }
                cursor.next()?;
            }
            next = cursor.item().map(|(key, _)| key.to_vec());
        }
        Ok(())
    }

    fn add(&mut self, bytes: &[u8]) {
        self.hash = crc32c::crc32c_append(self.hash, bytes);
    }

    fn take_hash(&mut self) -> u32 {
        std::mem::take(&mut self.hash)
    }

    fn rest(&mut self) -> Result<(), Interrupted> {
        (self.rest)().continue_value().ok_or(Interrupted::Cancelled)
    }
}

impl Digest {
    /// Names the parts in which two digests differ.
    pub fn differences(&self, other: &Digest) -> String {
        let parts = [
            ("keys", self.keys != other.keys),
            ("leases", self.leases != other.leases),
            ("users", self.users != other.users),
            ("archived changes", self.archive != other.archive),
        ];
        let names: Vec<_> = parts.into_iter().filter_map(|(name, differs)| differs.then_some(name)).collect();
        names.join(" and ")
    }
}
