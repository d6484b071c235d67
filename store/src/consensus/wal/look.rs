//! Reads a log for `balsactl inspect`, even while its member runs.
//!
//! Nothing is created, repaired or locked. Reading a segment stops at the first frame that is torn, damaged or still being
//! written. Only [`super::open`] tells these cases apart.

#![expect(clippy::disallowed_methods, reason = "only offline tools call it")]

use std::collections::BTreeMap;
use std::io;
use std::ops::RangeInclusive;
use std::path::Path;

use balsa_wire::store::command::Op;
use bytes::Bytes;

use super::frame::{self, Found};
use super::open::OpenError;
use super::record::{self, Effect, Head, Meta};
use super::segment;
use crate::apply::AppliedPosition;
use crate::consensus::types::{Entry, Payload};
use crate::consensus::{apply_thread, codec};
use crate::protocol::command::Action;
use crate::protocol::{Batch, Command};

/// A log's identity, metadata and entries.
#[derive(Debug, Default)]
pub struct Look {
    /// Cluster id and member id.
    pub identity: (u64, u64),
    pub meta: Meta,
    entries: BTreeMap<u64, Bytes>,
    /// The first frame that is broken, and not merely torn: its segment and offset.
    broken: Option<(u64, usize)>,
}

/// A printable summary of one entry.
#[derive(Debug, PartialEq, Eq)]
pub struct EntryLook {
    pub index: u64,
    pub term: u64,
    pub leader: u64,
    pub bytes: usize,
    pub what: String,
}

pub fn look(dir: &Path) -> Result<Look, OpenError> {
    let mut look = Look::default();
    for number in segments(dir)? {
        look.read(dir, number)?;
    }
    Ok(look)
}

fn segments(dir: &Path) -> Result<Vec<u64>, OpenError> {
    let failed = |source| OpenError::Io { path: dir.to_owned(), source };
    let mut numbers = Vec::new();
    for entry in std::fs::read_dir(dir).map_err(failed)? {
        let name = entry.map_err(failed)?.file_name();
        numbers.extend(name.to_str().and_then(segment::number_of));
    }
    numbers.sort_unstable();
    Ok(numbers)
}

impl Look {
    /// Indexes of the first and the last entry.
    pub fn range(&self) -> Option<RangeInclusive<u64>> {
        let (first, last) = (self.entries.first_key_value()?, self.entries.last_key_value()?);
        Some(*first.0..=*last.0)
    }

    /// Says why entries are missing from this view, if any are.
    #[doc(hidden)]
    pub fn damage(&self) -> Option<String> {
        if let Some((number, offset)) = self.broken {
            return Some(format!("{} does not check at byte {offset}", segment::file_name(number)));
        }
        let indexes = self.entries.keys();
        let (before, _) = indexes.clone().zip(indexes.skip(1)).find(|(one, next)| *one + 1 != **next)?;
        Some(format!("entry {} is missing", before + 1))
    }

    /// The last entries, oldest first.
    pub fn last(&self, most: usize) -> Vec<EntryLook> {
        let mut last: Vec<_> =
            self.entries.iter().rev().take(most).map(|(index, record)| describe(*index, record)).collect();
        last.reverse();
        last
    }

    /// The entries from index `first` on, decoded for apply. A gap in the log is an error.
    #[doc(hidden)]
    pub fn entries_from(&self, first: u64) -> impl Iterator<Item = io::Result<(AppliedPosition, Batch)>> {
        self.entries.range(first..).zip(first..).map(|((index, record), expected)| {
            if *index != expected {
                return Err(io::Error::other(format!("entry {expected} is missing")));
            }
            apply_thread::decode(&codec::decode_entry(record).map_err(io::Error::other)?)
        })
    }

    fn read(&mut self, dir: &Path, number: u64) -> Result<(), OpenError> {
        let path = dir.join(segment::file_name(number));
        let bytes = std::fs::read(&path).map_err(|source| OpenError::Io { path: path.clone(), source })?;
        let bytes = Bytes::from(bytes);
        let mut at = 0;
        while let Found::Frame { body, .. } = frame::look(&bytes, at, number) {
            let failed = |source| OpenError::Record { path: path.clone(), offset: at, source };
            let end = body.end;
            if at == 0 {
                let head = Head::parse(&bytes, body).map_err(failed)?;
                (self.identity, self.meta) = (head.identity, head.meta);
            } else if let Some(effects) = record::parse(&bytes, body).map_err(failed)? {
                effects.iter().for_each(|effect| self.apply(effect, &bytes));
            }
            at = end;
        }
        if frame::look(&bytes, at, number) == Found::Broken && !frame::is_torn(&bytes, at, number) {
            self.broken.get_or_insert((number, at));
        }
        Ok(())
    }

    fn apply(&mut self, effect: &Effect, segment: &Bytes) {
        self.meta.apply(effect);
        match effect {
            Effect::Entry { index, at } => {
                self.entries.insert(*index, segment.slice(at.clone()));
            }
            Effect::TruncateFrom(index) => drop(self.entries.split_off(index)),
            Effect::Purge(upto) => self.entries = self.entries.split_off(&(upto.index + 1)),
            Effect::Vote(_) | Effect::Committed(_) => {}
        }
    }
}

fn describe(index: u64, record: &Bytes) -> EntryLook {
    let bytes = record.len();
    match codec::decode_entry(record) {
        Ok(Entry { log_id, payload }) => EntryLook {
            index,
            term: log_id.leader_id.term,
            leader: log_id.leader_id.node_id,
            bytes,
            what: words(&payload),
        },
        Err(error) => EntryLook { index, term: 0, leader: 0, bytes, what: format!("BROKEN: {error}") },
    }
}

fn words(payload: &Payload) -> String {
    match payload {
        Payload::Blank => "blank".into(),
        Payload::Membership(membership) => {
            let voters: Vec<_> = membership.voter_ids().map(|id| format!("{id:x}")).collect();
            format!("membership: voters {}", voters.join(" "))
        }
        Payload::Normal(batch) => match Batch::read(batch.bytes.clone()) {
            Ok(batch) => {
                let words: Vec<_> = batch.commands.iter().map(describe_command).collect();
                words.join(", ")
            }
            Err(error) => format!("BROKEN: {error}"),
        },
    }
}

fn describe_command(command: &Command) -> String {
    let what = match &command.action {
        None => word(command.base.op.as_ref()),
        Some(Action::Configure(_)) => "configure the archive".into(),
        Some(Action::Trim(horizon)) => format!("trim the archive up to revision {}", horizon.revision),
        Some(Action::Erase(erase)) => format!("forget the past of {}", erase.key.escape_ascii()),
        Some(Action::Elected(election)) => format!("archive the election of term {}", election.term),
        Some(Action::ArchiveRoom(room)) => {
            format!("member {:x} reports its room for the archive", room.member_id)
        }
        Some(Action::Scrub(_)) => "scrub".into(),
        Some(Action::ReplaceMember(member)) => {
            format!("replace member {:x} with {:x}", member.old_id, member.new_id)
        }
    };
    let user = command.origin.as_ref().map_or(&command.base.user, |origin| &origin.user);
    if user.is_empty() { what } else { format!("{what} by {}", user.escape_debug()) }
}

fn word(op: Option<&Op>) -> String {
    let text = String::from_utf8_lossy;
    match op {
        Some(Op::Put(put)) => format!("put {} ({} bytes)", text(&put.key), put.value.len()),
        Some(Op::DeleteRange(delete)) if delete.range_end.is_empty() => {
            format!("delete {}", text(&delete.key))
        }
        Some(Op::DeleteRange(delete)) => {
            format!("delete [{}, {})", text(&delete.key), text(&delete.range_end))
        }
        Some(Op::Txn(txn)) => {
            format!("txn of {}, {} and {} parts", txn.compare.len(), txn.success.len(), txn.failure.len())
        }
        Some(Op::Compaction(compaction)) => format!("compact {}", compaction.revision),
        Some(Op::LeaseGrant(lease)) => format!("grant lease {:016x} for {} s", lease.id, lease.ttl),
        Some(Op::LeaseRevoke(lease)) => format!("revoke lease {:016x}", lease.id),
        Some(Op::MemberAttributes(member)) => format!("member {:x} is {}", member.member_id, member.name),
        // Some commands carry secrets, so only their kind is printed.
        Some(other) => kind(other),
        None => "a command of a newer version".into(),
    }
}

/// The name of the variant alone.
fn kind(op: &Op) -> String {
    let text = format!("{op:?}");
    text.split(['(', ' ']).next().unwrap_or_default().to_owned()
}
