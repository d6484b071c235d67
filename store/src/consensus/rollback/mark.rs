//! A mark records the vote and the entries that a member had on its disk. Pure functions decide whether it has lost any of them.
//!
//! A log may legitimately get shorter, but only when a later leader replaces entries that were not committed (Raft §5.3). So a
//! mark has two claims: `matched` holds until the member accepts a later leader, and `committed` holds for ever.

use std::collections::BTreeMap;
use std::fmt;

use crate::consensus::types::{LeaderId, LogId};

/// The marks by member id.
pub(crate) type Marks = BTreeMap<u64, Mark>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Mark {
    /// The member has synced its vote for this leader or candidate.
    pub leader: LeaderId,
    /// The member has synced the log of `leader` up to here.
    pub matched: Option<LogId>,
    /// The member has synced this entry, and every later leader has it.
    pub committed: Option<LogId>,
}

/// This member's vote and log.
pub(super) struct OwnLog<'a> {
    pub vote: LeaderId,
    pub purged: Option<LogId>,
    pub id_at: &'a dyn Fn(u64) -> Option<LogId>,
}

/// The proof that a disk went back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Loss {
    Entry(LogId),
    Vote(LeaderId),
}

/// This member's vote and last committed entry at one moment. Every leader from that vote on has the entry (Raft §5.4).
#[derive(Debug, Clone, Copy)]
pub(crate) struct Commitment {
    pub vote: LeaderId,
    pub committed: Option<LogId>,
}

impl Mark {
    /// Returns a mark with the newer of each claim.
    pub(super) fn merged(self, other: Mark) -> Mark {
        let (leader, matched) = (self.leader, self.matched).max((other.leader, other.matched));
        Mark { leader, matched, committed: self.committed.max(other.committed) }
    }

    /// Returns the mark after `leader` has announced `commit`.
    ///
    /// Another leader's commit proves nothing: a leader in between may have replaced the member's entry (Raft, figure 8).
    pub(super) fn with_commit(self, leader: LeaderId, commit: Option<LogId>) -> Mark {
        if leader != self.leader {
            return self;
        }
        Mark { committed: self.committed.max(self.matched.min(commit)), ..self }
    }

    pub(super) fn loss(&self, own: &OwnLog<'_>) -> Option<Loss> {
        let matched = self.matched.filter(|_| own.vote <= self.leader);
        let entry = [self.committed, matched].into_iter().flatten().find(|entry| !own.holds(*entry));
        entry.map(Loss::Entry).or((own.vote < self.leader).then_some(Loss::Vote(self.leader)))
    }

    /// Reads the form of [`fmt::Display`]. Later versions may append fields.
    pub(super) fn parse(text: &str) -> Option<Mark> {
        let mut fields = text.split('/');
        let leader = parse_leader(fields.next()?)?;
        let mut entry = || match fields.next()? {
            "" => Some(None),
            field => parse_entry(field).map(Some),
        };
        Some(Mark { leader, matched: entry()?, committed: entry()? })
    }
}

/// `LEADER/MATCHED/COMMITTED`. A leader is `TERM.ID`, and an entry is `TERM.ID.INDEX` or empty. Ids are hexadecimal.
/// This form is stored, and crosses versions.
impl fmt::Display for Mark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:x}", self.leader.term, self.leader.node_id)?;
        for entry in [self.matched, self.committed] {
            f.write_str("/")?;
            if let Some(LogId { leader_id, index }) = entry {
                write!(f, "{}.{:x}.{index}", leader_id.term, leader_id.node_id)?;
            }
        }
        Ok(())
    }
}

impl OwnLog<'_> {
    /// A purged entry cannot be compared, so it counts as held unless it is newer than the purge point.
    fn holds(&self, entry: LogId) -> bool {
        match self.purged {
            Some(purged) if entry.index < purged.index => entry < purged,
            Some(_) | None => (self.id_at)(entry.index) == Some(entry),
        }
    }
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Loss::Entry(entry) => write!(f, "log entry {} of term {}", entry.index, entry.leader_id.term),
            Loss::Vote(leader) => write!(f, "a vote in term {}", leader.term),
        }
    }
}

impl Commitment {
    /// Returns the committed entry if `entry`, from the log of `leader`, proves that this log lacks it. Within one log, ids
    /// grow with the index. Raft itself rejects a leader from before the vote, whose log may differ.
    pub(super) fn contradicted_by(&self, leader: LeaderId, entry: LogId) -> Option<LogId> {
        let committed = self.committed.filter(|_| leader >= self.vote)?;
        (entry.index.cmp(&committed.index) != entry.cmp(&committed)).then_some(committed)
    }
}

/// `ID=MARK`.
pub(super) fn named(member: u64, mark: &Mark) -> String {
    format!("{member:x}={mark}")
}

pub(super) fn parse_named(text: &str) -> Option<(u64, Mark)> {
    let (member, mark) = text.split_once('=')?;
    Some((u64::from_str_radix(member, 16).ok()?, Mark::parse(mark)?))
}

fn parse_leader(text: &str) -> Option<LeaderId> {
    let (term, id) = text.split_once('.')?;
    Some(LeaderId { term: term.parse().ok()?, node_id: u64::from_str_radix(id, 16).ok()? })
}

fn parse_entry(text: &str) -> Option<LogId> {
    let (leader, index) = text.rsplit_once('.')?;
    Some(LogId { leader_id: parse_leader(leader)?, index: index.parse().ok()? })
}

#[cfg(test)]
#[path = "mark_test.rs"]
mod tests;
