//! Records which members have accepted this leader since a round of reads began.
//!
//! Raft's own record is not enough for a read. openraft credits an answer with the send time of the last request that ends
//! at the same log id, and an empty append that announces a commit is such a request. An answer that the network held back
//! would then vouch for a leader that was replaced meanwhile. Here an answer counts only for the request that it answers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;

use super::types::{LogId, Vote};
use crate::host::watch;

/// Says when an append was sent: in which term, and after the start of which round.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Sent {
    pub term: u64,
    pub round: u64,
}

/// The newest append that each member has answered without naming a newer leader.
#[derive(Debug, Default)]
pub struct Answered {
    newest: BTreeMap<u64, Sent>,
    /// The members that have answered the latest round, the quickest first.
    pub quickest: Vec<u64>,
}

impl Answered {
    /// Whether a majority of each set of voters has answered an append of the same term, sent in that round or a later one.
    /// There are two sets while the voters change.
    pub fn confirms(&self, since: Sent, leader: u64, voter_sets: &[BTreeSet<u64>]) -> bool {
        let is_fresh = |sent: &Sent| sent.term == since.term && sent.round >= since.round;
        let vouches = |id: &&u64| **id == leader || self.newest.get(id).is_some_and(is_fresh);
        voter_sets.iter().all(|voters| voters.iter().filter(vouches).count() > voters.len() / 2)
    }
}

/// Cheap to clone.
#[derive(Clone)]
pub struct Confirmations {
    round: Arc<AtomicU64>,
    revealed: Arc<AtomicU64>,
    vote: Arc<Mutex<Option<Vote>>>,
    answered: watch::Sender<Answered>,
}

impl Default for Confirmations {
    fn default() -> Self {
        Confirmations {
            round: Arc::default(),
            revealed: Arc::default(),
            vote: Arc::default(),
            answered: watch::Sender::new(Answered::default()),
        }
    }
}

impl Confirmations {
    /// Returns the number of the new round. No append that was sent before has this number.
    pub fn begin_round(&self) -> u64 {
        self.round.fetch_add(1, Ordering::SeqCst) + 1
    }

    /// Call this before the append leaves.
    pub fn sending(&self, term: u64) -> Sent {
        Sent { term, round: self.round.load(Ordering::SeqCst) }
    }

    /// Call this before a commit is applied here or announced to another member.
    pub fn note_commit(&self, commit: Option<LogId>) {
        self.revealed.fetch_max(commit.map_or(0, |commit| commit.index), Ordering::SeqCst);
    }

    /// No client can have seen a later entry that this member committed.
    pub fn revealed_index(&self) -> u64 {
        self.revealed.load(Ordering::SeqCst)
    }

    /// Call this before the vote takes effect.
    pub fn note_vote(&self, vote: Vote) {
        *self.vote.lock() = Some(vote);
    }

    /// This member has accepted no later candidate or leader.
    pub fn own_vote(&self) -> Option<Vote> {
        *self.vote.lock()
    }

    pub fn note_answer(&self, member: u64, sent: Sent) {
        self.answered.send_if_modified(|Answered { newest, quickest }| {
            let is_newer = newest.get(&member).is_none_or(|newest| *newest < sent);
            if is_newer {
                let latest = newest.values().max().copied();
                if Some(sent) > latest {
                    quickest.clear();
                }
                if Some(sent) >= latest {
                    quickest.push(member);
                }
                newest.insert(member, sent);
            }
            is_newer
        });
    }

    pub fn watch(&self) -> watch::Receiver<Answered> {
        self.answered.subscribe()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// (member, term, round)
    type Answers = &'static [(u64, u64, u64)];

    /// Member 1 leads in term 5 and asks about round 7.
    const CASES: &[(&str, &[&[u64]], Answers, bool)] = &[
        ("a sole voter", &[&[1]], &[], true),
        ("no answer", &[&[1, 2, 3]], &[], false),
        ("an answer of the round", &[&[1, 2, 3]], &[(2, 5, 7)], true),
        ("an answer of a later round", &[&[1, 2, 3]], &[(2, 5, 8)], true),
        ("answers of an earlier round", &[&[1, 2, 3]], &[(2, 5, 6), (3, 5, 6)], false),
        ("answers of other terms", &[&[1, 2, 3]], &[(2, 4, 7), (3, 6, 7)], false),
        ("an old answer arrives last", &[&[1, 2, 3]], &[(2, 5, 7), (2, 5, 6)], true),
        ("a learner answers", &[&[1, 2, 3]], &[(4, 5, 7)], false),
        ("half of the voters", &[&[1, 2, 3, 4]], &[(2, 5, 7)], false),
        ("a majority of the old voters only", &[&[1, 2, 3], &[1, 3]], &[(2, 5, 7)], false),
        ("a majority of old and new voters", &[&[1, 2, 3], &[1, 3]], &[(3, 5, 7)], true),
        ("a leader that is no voter", &[&[2, 3, 4]], &[(2, 5, 7)], false),
    ];

    #[test]
    fn only_a_majority_of_fresh_answers_confirms() {
        for (case, voter_sets, answers, is_confirmed) in CASES {
            let confirmations = Confirmations::default();
            for &(member, term, round) in *answers {
                confirmations.note_answer(member, Sent { term, round });
            }
            let voter_sets: Vec<_> = voter_sets.iter().map(|set| set.iter().copied().collect()).collect();
            let confirms =
                confirmations.watch().borrow().confirms(Sent { term: 5, round: 7 }, 1, &voter_sets);
            assert_eq!(confirms, *is_confirmed, "{case}");
        }
    }
}
