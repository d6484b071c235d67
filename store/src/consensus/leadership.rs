//! Publishes raft's leader and membership to the rest of the member.
//!
//! It reports "no leader" when a leader has not heard from a majority for an election timeout (check-quorum), and when a
//! follower has not heard from its leader for as long. Raft itself would keep waiting, but clients must not. It reports the
//! same while a leader whose disk hangs hands over ([`super::hand_over`]).
//!
//! A leader without a majority also pauses its heartbeats. They would keep the members that it still reaches from voting.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::metrics::RaftServerMetrics;
use openraft::type_config::alias::SerdeInstantOf;
use openraft::{Instant as _, ServerState};
use tokio::time::{Instant, MissedTickBehavior};
use tokio_util::sync::CancellationToken;

use super::hand_over::HandOver;
use super::raft::Raft;
use super::runtime_watch::HostReceiver;
use super::types::TypeConfig;
use super::{Leadership, MemberView, Members};
use crate::host::watch;
use crate::metrics::Metrics;

/// A silent peer or a hanging disk is noticed at most a tenth of an election timeout late.
const LOOKS_PER_ELECTION_TIMEOUT: u32 = 10;

/// A leader without a majority is quiet for so many election timeouts, and then tries again for as many.
const QUIET_ELECTION_TIMEOUTS: u32 = 2;

/// The task that publishes leadership and membership.
pub struct Herald {
    pub raft: Raft,
    pub leadership: watch::Sender<Leadership>,
    pub members: watch::Sender<Members>,
    pub metrics: Arc<Metrics>,
    pub hand_over: HandOver,
    pub election_timeout: Duration,
    pub silence: Silence,
    /// Cancelled when raft has shut down or failed.
    pub stopped: CancellationToken,
}

/// When this member last heard the others.
#[derive(Debug, Default)]
pub struct Silence {
    /// The earliest moment at which the leader could count as silent. A follower need not ask raft before then.
    not_before: Option<Instant>,
    majority: Option<Contact>,
}

/// A leader's last answer from a majority, or else its election.
#[derive(Debug)]
struct Contact {
    term: u64,
    sent: Option<SerdeInstantOf<TypeConfig>>,
    heard: Instant,
    looked: Instant,
}

impl Herald {
    pub async fn run(mut self, shutdown: CancellationToken) {
        let mut server = self.raft.server_metrics();
        let mut looks = tokio::time::interval(self.election_timeout / LOOKS_PER_ELECTION_TIMEOUT);
        looks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut known = server.borrow_watched().clone();
        let mut seen = read(&known);
        let mut was_alone = false;
        loop {
            let (mut leadership, members) = seen.clone();
            if leadership.leader.is_some() && self.is_over(&leadership, &members).await {
                leadership = Leadership { leader: None, is_leader: false, ..leadership };
            }
            // A leader without peers has no heartbeat to send, no silence to notice and no heir, so it needs no timer.
            let is_alone =
                leadership.is_leader && members.iter().all(|member| member.id == *self.raft.node_id());
            if std::mem::replace(&mut was_alone, is_alone) != is_alone {
                self.raft.runtime_config().tick(!is_alone);
            }
            self.tell(leadership, members);
            tokio::select! {
                biased;
                () = shutdown.cancelled() => break,
                changed = next_change(&mut server, &known) => {
                    let Some(changed) = changed else { break };
                    known = changed;
                    seen = read(&known);
                }
                _ = looks.tick(), if !is_alone => {}
            }
        }
        // A stopped member must not appear to lead.
        self.leadership.send_modify(|leadership| {
            leadership.leader = None;
            leadership.is_leader = false;
        });
        self.stopped.cancel();
    }

    async fn is_over(&mut self, leadership: &Leadership, members: &[MemberView]) -> bool {
        if !leadership.is_leader {
            return members.len() > 1 && self.is_leader_silent().await;
        }
        let overdue = self.majority_overdue(leadership.term, members);
        self.pace_heartbeats(overdue);
        self.hand_over.look(leadership.term).await || overdue.is_some()
    }

    /// More than an election timeout, since a heartbeat may be in flight.
    fn longest_silence(&self) -> Duration {
        self.election_timeout * 5 / 4
    }

    async fn is_leader_silent(&mut self) -> bool {
        if self.silence.not_before.is_some_and(|moment| Instant::now() < moment) {
            return false;
        }
        // Every message of a leader renews the vote for it.
        let renewed = self.raft.with_raft_state(|state| state.vote_last_modified()).await.ok().flatten();
        let left = renewed.map(|renewed| self.longest_silence().saturating_sub(renewed.elapsed()));
        self.silence.not_before = left.map(|left| Instant::now() + left);
        left.is_some_and(|left| left.is_zero())
    }

    /// Returns by how much the answer of a majority is too late.
    fn majority_overdue(&mut self, term: u64, members: &[MemberView]) -> Option<Duration> {
        // A sole voter is a majority, even if its learners are silent.
        if members.iter().filter(|member| !member.is_learner).count() < 2 {
            self.silence.majority = None;
            return None;
        }
        let now = Instant::now();
        self.silence.majority.take_if(|contact| contact.term != term);
        let contact =
            self.silence.majority.get_or_insert(Contact { term, sent: None, heard: now, looked: now });
        // Raft knows only when the answered message was sent. The answer came after that, and after the last look.
        let sent = self.raft.metrics().borrow_watched().last_quorum_acked;
        if let Some(newer) = sent.filter(|_| sent > contact.sent) {
            contact.sent = sent;
            contact.heard = now - newer.elapsed().min(now - contact.looked);
        }
        contact.looked = now;
        (now - contact.heard).checked_sub(self.longest_silence())
    }

    fn pace_heartbeats(&self, overdue: Option<Duration>) {
        let phase = QUIET_ELECTION_TIMEOUTS * self.election_timeout;
        let is_quiet =
            overdue.is_some_and(|overdue| (overdue.as_nanos() / phase.as_nanos()).is_multiple_of(2));
        let switches = self.raft.runtime_config();
        if switches.is_heartbeat_enabled() == is_quiet {
            switches.heartbeat(!is_quiet);
        }
    }

    fn tell(&self, leadership: Leadership, members: Members) {
        let changed = self.leadership.send_if_modified(|current| {
            let changed = *current != leadership;
            if changed && leadership.leader.is_some() && current.leader != leadership.leader {
                self.metrics.leader_changes_seen.inc();
                let Leadership { term, leader, is_leader } = &leadership;
                tracing::info!(
                    term,
                    leader = leader.map(|id| format!("{id:x}")),
                    is_leader,
                    "leader elected"
                );
            }
            if changed && leadership.leader.is_none() && current.leader.is_some() {
                tracing::info!(term = leadership.term, "leader lost");
            }
            *current = leadership;
            changed
        });
        tracing::trace!(changed, "leadership told");
        self.members.send_if_modified(|current| {
            let changed = *current != members;
            *current = members;
            changed
        });
    }
}

/// Skips the changes that only renew the time of the leader's last message. Returns `None` when raft has stopped.
async fn next_change(
    server: &mut HostReceiver<RaftServerMetrics<TypeConfig>>,
    known: &RaftServerMetrics<TypeConfig>,
) -> Option<RaftServerMetrics<TypeConfig>> {
    loop {
        server.changed().await.ok()?;
        let now = server.borrow_watched();
        if now.vote != known.vote
            || now.state != known.state
            || now.membership_config != known.membership_config
        {
            return Some(now.clone());
        }
    }
}

fn read(metrics: &RaftServerMetrics<TypeConfig>) -> (Leadership, Members) {
    let leadership = Leadership {
        term: metrics.vote.leader_id.term,
        leader: metrics.current_leader,
        is_leader: metrics.state == ServerState::Leader,
    };
    let membership = metrics.membership_config.membership();
    let voters: std::collections::BTreeSet<u64> = membership.voter_ids().collect();
    let members = membership
        .nodes()
        .map(|(id, node)| MemberView {
            id: *id,
            node: Arc::new(node.clone()),
            is_learner: !voters.contains(id),
        })
        .collect();
    (leadership, Arc::new(members))
}
