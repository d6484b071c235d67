//! A leader whose disk hangs gives leadership away.
//!
//! Raft does not wait for the leader's own disk: heartbeats go on, and entries commit once a majority has synced them. But the
//! write queue ([`crate::limits::LOG_WRITER_QUEUE`]) fills, and then raft blocks too. etcd's leader falls silent at once and is
//! replaced after an election timeout. Ours asks for that election as soon as one write is that much slower than the last.
//!
//! The heir is a voter that answers, is no witness, and has synced more of the log than this member, which shows that its disk
//! works. Without such a voter this member keeps leading.
//! Safety does not depend on this: the election is an ordinary one. *Not* promised: that the heir wins. Raft stops taking
//! commands and sending heartbeats in this term, so some member will.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::heir;
use super::raft::{Raft, peer_views};
use super::write_clock::WriteClock;
use crate::cluster::MemberTable;
use crate::host::watch;

/// Watches the duration of log writes while this member leads.
pub struct HandOver {
    raft: Raft,
    writing: WriteClock,
    election_timeout: Duration,
    table: watch::Receiver<Arc<MemberTable>>,
    asked: Option<Asked>,
}

/// An heir was asked to stand for election.
#[derive(Clone, Copy)]
struct Asked {
    /// The term in which this member led.
    term: u64,
    at: Instant,
}

impl HandOver {
    pub fn new(raft: Raft, writing: WriteClock, election_timeout: Duration) -> Self {
        HandOver { raft, writing, election_timeout, table: watch::channel(Arc::default()).1, asked: None }
    }

    /// Passes over the members that `table` shows to be witnesses.
    pub fn sparing_witnesses(self, table: watch::Receiver<Arc<MemberTable>>) -> Self {
        HandOver { table, ..self }
    }

    /// Returns true once this member has given up leading in `term`. Call it periodically: it repeats a request that was lost.
    pub async fn look(&mut self, term: u64) -> bool {
        let asked = self.asked.filter(|asked| asked.term == term);
        let may_ask = asked.is_none_or(|asked| asked.at.elapsed() > self.election_timeout);
        if may_ask
            && let Some(waiting) = self.hang()
            && let Some(heir) = self.heir()
        {
            let to = format!("{heir:x}");
            tracing::warn!(
                term,
                ?waiting,
                to,
                "the disk of the raft log hangs: another member is asked to lead"
            );
            // This fails only when raft has stopped, which the caller notices anyway.
            drop(self.raft.trigger().transfer_leader(heir).await);
            self.asked = Some(Asked { term, at: Instant::now() });
            return true;
        }
        asked.is_some()
    }

    fn hang(&self) -> Option<Duration> {
        // On a disk that is always slow, a write may wait behind another sync.
        let usual = self.writing.recent().newest().min(self.election_timeout);
        self.writing.elapsed().filter(|waiting| *waiting > self.election_timeout + usual)
    }

    fn heir(&self) -> Option<u64> {
        let peers = peer_views(&self.raft, self.election_timeout);
        let own_id = *self.raft.node_id();
        let on_own_disk = peers.get(&own_id).map_or(0, |own| own.matched_index);
        let others = self.raft.voter_ids().filter(|id| *id != own_id);
        let (heir, view) = heir::choose(&self.table.borrow(), others, |id| peers.get(&id).copied())?;
        (view.matched_index > on_own_disk).then_some(heir)
    }
}
