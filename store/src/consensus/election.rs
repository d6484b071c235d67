//! Decides when this member stands for election (docs/design/store.md).
//!
//! A follower stands after 1 to 1.33 election timeouts without its leader. An election in progress gets a third to two thirds of
//! one, twice as much after each that failed, and the time for the syncs of the votes on top. Safety depends on none of this.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::{Instant as _, ServerState};
use parking_lot::Mutex;
use rand::RngExt;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::raft::Raft;
use super::types::{LogId, Vote};
use super::write_clock::WriteClock;
use crate::host;
use crate::limits::ELECTION_DOUBLINGS;

pub struct ElectionTimer {
    pub raft: Raft,
    pub writes: WriteClock,
    pub longest_log: LongestLog,
    pub election_timeout: Duration,
    pub pre_vote: bool,
    pub is_witness: bool,
}

/// The end of the longest log that a voter has reported. Cheap to clone.
#[derive(Clone, Default)]
pub struct LongestLog(Arc<Mutex<Option<LogId>>>);

impl LongestLog {
    pub fn note(&self, last: Option<LogId>) {
        let mut longest = self.0.lock();
        *longest = last.max(*longest);
    }
}

/// Counts the elections that have failed since the last leader.
#[derive(Default)]
struct Failures {
    open_term: Option<u64>,
    count: u32,
}

impl Failures {
    fn note(&mut self, vote: Vote) {
        let term = vote.leader_id.term;
        if vote.committed {
            *self = Failures::default();
        } else if self.open_term.replace(term).is_some_and(|earlier| earlier != term) {
            self.count = (self.count + 1).min(ELECTION_DOUBLINGS);
        }
    }
}

impl ElectionTimer {
    pub async fn run(self, shutdown: CancellationToken) {
        shutdown.run_until_cancelled(self.campaign_when_due()).await;
    }

    /// Returns when raft has stopped.
    async fn campaign_when_due(&self) -> Option<()> {
        let mut server = self.raft.server_metrics();
        let mut failures = Failures::default();
        let mut last_campaign = Instant::now();
        let mut delay = self.random_delay();
        loop {
            while server.borrow_and_update().state == ServerState::Leader {
                failures = Failures::default();
                server.changed().await.ok()?;
            }
            // A pre-vote changes no vote, so it needs a pause of its own.
            let pause = delay.saturating_sub(last_campaign.elapsed());
            let left = self.time_left(delay, &mut failures).await?.max(pause);
            if left.is_zero() {
                // Raft ignores this on a learner.
                self.raft.trigger().elect(self.pre_vote).await.ok()?;
                last_campaign = Instant::now();
                delay = self.random_delay();
            } else {
                // A new vote can bring the deadline forward.
                sleep(left.min(self.election_timeout / 3)).await;
            }
        }
    }

    async fn time_left(&self, delay: Duration, failures: &mut Failures) -> Option<Duration> {
        // Raft answers only after it has synced its vote.
        let state = self.raft.with_raft_state(|state| {
            (*state.vote_ref(), state.vote_last_modified(), state.log_ids.last().copied())
        });
        let (vote, renewed, last_log) = state.await.ok()?;
        failures.note(vote);
        let mut patience = if vote.committed {
            self.election_timeout * 2 / 3 + delay
        } else {
            delay * (1 << failures.count)
        };
        // Otherwise a member that cannot win would keep raising the term ahead of one that can.
        if !self.pre_vote && *self.longest_log.0.lock() > last_log {
            patience *= 3;
        }
        let for_message = renewed.map(|renewed| patience.saturating_sub(renewed.elapsed()));
        // The other side must sync a vote too, probably on a similar disk.
        let for_sync = self.writes.last_vote().map(|sync| {
            (patience + sync.took.min(self.election_timeout)).saturating_sub(sync.ended.elapsed())
        });
        Some(for_message.max(for_sync).unwrap_or_default())
    }

    /// A witness waits longest, so that a full member usually stands first.
    fn random_delay(&self) -> Duration {
        let longest = self.election_timeout * 2 / 3;
        let shortest = if self.is_witness { longest * 9 / 10 } else { longest / 2 };
        host::chance().random_range(shortest..=longest)
    }
}
