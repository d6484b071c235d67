//! Publishes raft's leader and membership to the rest of the member.
//!
//! It reports "no leader" when a leader has not heard from a majority for an election timeout (check-quorum), and when a
//! follower has not heard from its leader for as long. Raft itself would keep waiting, but clients must not. It reports the
//! same while a leader whose disk hangs hands over ([`super::hand_over`]).

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::metrics::RaftServerMetrics;
use openraft::{Instant as _, ServerState};
use tokio::time::{Instant, MissedTickBehavior};
use tokio_util::sync::CancellationToken;

use super::hand_over::HandOver;
use super::raft::Raft;
use super::types::TypeConfig;
use super::{Leadership, MemberView, Members};
use crate::host::watch;
use crate::metrics::Metrics;

/// A silent peer or a hanging disk is noticed at most a tenth of an election timeout late.
const LOOKS_PER_ELECTION_TIMEOUT: u32 = 10;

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

/// The earliest moment at which the leader could count as silent. A follower need not ask raft before then.
#[derive(Debug, Default)]
pub struct Silence {
    not_before: Option<Instant>,
}

impl Herald {
    pub async fn run(mut self, shutdown: CancellationToken) {
        let mut server = self.raft.server_metrics();
        let mut looks = tokio::time::interval(self.election_timeout / LOOKS_PER_ELECTION_TIMEOUT);
        looks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut seen = read(&server.borrow_watched());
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
                changed = server.changed() => {
                    if changed.is_err() {
                        break;
                    }
                    seen = read(&server.borrow_watched());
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
        let is_leader = leadership.is_leader;
        (is_leader && self.hand_over.look(leadership.term).await)
            || (needs_others(is_leader, members) && self.is_cut_off(is_leader).await)
    }

    /// Tolerates silence for 1.25 election timeouts, since a heartbeat may be in flight.
    async fn is_cut_off(&mut self, is_leader: bool) -> bool {
        let longest = self.election_timeout * 5 / 4;
        let acked = self.raft.metrics().borrow_watched().last_quorum_acked.filter(|_| is_leader);
        let silence = if let Some(acked) = acked {
            Some(acked.elapsed())
        } else if self.silence.not_before.is_some_and(|moment| Instant::now() < moment) {
            None
        } else {
            // Every message of a leader renews the vote for it. A leader that no majority has answered yet counts from its
            // election.
            let renewed = self.raft.with_raft_state(|state| state.vote_last_modified()).await.ok().flatten();
            let silence = renewed.map(|renewed| renewed.elapsed());
            self.silence.not_before = silence.map(|silence| Instant::now() + longest.saturating_sub(silence));
            silence
        };
        silence.is_some_and(|silence| silence > longest)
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

/// Whether this member must hear from others. A sole voter is a majority, even if its learners are silent.
fn needs_others(is_leader: bool, members: &[MemberView]) -> bool {
    let voters = members.iter().filter(|member| !member.is_learner).count();
    if is_leader { voters > 1 } else { members.len() > 1 }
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
