//! Confirms a round of reads from the clients' runtime, without waking the raft thread, and asks no more members than needed.
//!
//! It is ReadIndex (Raft §6.4): take the commit index, then have a majority accept an empty append of this term. The index and the
//! voters come from raft's published metrics. Those can lag, so they count only if they have the latest vote and revealed commit.
//! A sole voter sends nothing. In any unusual case this returns `None`, and raft runs the round.

use std::time::Duration;

use balsa_wire::store::AppendRequest;
use balsa_wire::store::append_response::Outcome;
use futures::future::join_all;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::{Instant as _, ServerState};
use tokio::time::{Instant, timeout};

use super::peers::Lane;
use super::raft::Raft;
use super::transport::LoneAppends;
use super::types::Vote;
use super::{Routes, wire};
use crate::limits::QUICK_READ_PATIENCE;

#[derive(Default)]
pub struct QuickReads {
    /// The members to ask, the quickest first, each with its idle stream.
    members: Vec<(u64, Option<LoneAppends>)>,
    /// Raft runs the rounds for a while after a failure, so that few reads wait twice.
    paused_until: Option<Instant>,
}

impl QuickReads {
    /// Returns the read index.
    pub async fn confirm(&mut self, raft: &Raft, routes: &Routes) -> Option<u64> {
        let (vote, index, needed) = self.plan(raft, routes)?;
        let asked =
            self.members.get_mut(..needed)?.iter_mut().map(|(id, stream)| ask(routes, *id, stream, vote));
        if timeout(QUICK_READ_PATIENCE, join_all(asked))
            .await
            .is_ok_and(|answers| answers.iter().all(Option::is_some))
        {
            return Some(index);
        }
        *self =
            QuickReads { members: Vec::new(), paused_until: Some(Instant::now() + 5 * QUICK_READ_PATIENCE) };
        None
    }

    /// Learns from a round that raft has confirmed. Members that are far away are never asked from here.
    pub fn choose_members(&mut self, routes: &Routes, round: Duration) {
        if round < QUICK_READ_PATIENCE / 2 && self.paused_until.is_none_or(|until| until <= Instant::now()) {
            self.members =
                routes.peers.confirmations().watch().borrow().quickest.iter().map(|id| (*id, None)).collect();
        }
    }

    /// Returns the leader's vote, the read index, and how many other voters make a majority.
    fn plan(&mut self, raft: &Raft, routes: &Routes) -> Option<(Vote, u64, usize)> {
        let confirmations = routes.peers.confirmations();
        let (revealed, vote) = (confirmations.revealed_index(), confirmations.own_vote()?);
        let metrics = raft.metrics();
        let now = metrics.borrow_watched();
        // An entry of its own term proves that the leader knows all earlier commits.
        let commit = now
            .local_committed
            .filter(|commit| commit.leader_id == now.vote.leader_id && commit.index >= revealed)?;
        let [voters] = &now.membership_config.membership().get_joint_config()[..] else { return None };
        let leads = now.state == ServerState::Leader
            && now.vote == vote
            && vote.leader_id.node_id == now.id
            && voters.contains(&now.id);
        // An append defers its member's election, so none may leave once raft has stopped its own. Safety does not need this clock.
        let beat = Duration::from_millis(raft.config().heartbeat_interval);
        let is_beating =
            voters.len() == 1 || now.last_quorum_acked.is_some_and(|acked| acked.elapsed() < 2 * beat);
        self.members.retain(|(id, _)| voters.contains(id));
        (leads && is_beating).then_some((vote, commit.index, voters.len() / 2))
    }
}

/// The stream is kept only after its answer, so a late answer never counts for a later round.
async fn ask(routes: &Routes, id: u64, idle: &mut Option<LoneAppends>, vote: Vote) -> Option<()> {
    let mut stream = match idle.take() {
        Some(stream) => stream,
        // A stream would stay in the tunnel after the direct connection is back.
        None if routes.peers.tunnels().route(id).is_some() => return None,
        None => LoneAppends::open(routes.client(Lane::Forward, id)?, routes.peers.guard(), id).await.ok()?,
    };
    let answer =
        stream.ask(AppendRequest { vote: Some(wire::vote_to(&vote)), ..Default::default() }).await.ok()?;
    matches!(answer.outcome?, Outcome::Matched(_)).then(|| *idle = Some(stream))
}
