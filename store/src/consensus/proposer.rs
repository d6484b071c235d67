//! Group proposals: the commands that wait become one batch, one entry, one sync.
//!
//! In: commands of this member's clients, and of other members that forward theirs. Out: one reply each.
//! A batch goes to raft here when this member leads, and to the leader otherwise. It is tried again only while it is
//! certain that it was not appended anywhere; once that is unknown, the clients are told so.
//! Promised: a client sees its own write on the member that answered it, even with a serializable read. The reply to a
//! forwarded command therefore waits until this member has applied it.
//! Invariant: at most [`MAX_BATCHES_IN_FLIGHT`] batches are under way; meanwhile commands gather.

use std::time::Duration;

use balsa_wire::store::{ProposeRequest, ProposeResponse};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use openraft::errors::{ClientWriteError, RaftError};
use prost::Message;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tonic::{Response, Status};

use super::leader_stamp::LeaderStamp;
use super::peers::{Lane, StampedChannel, client_on, never_sent};
use super::raft::Raft;
use super::{Leadership, Routes, reply_wire, until_another_leads};
use crate::apply::Reply;
use crate::cluster::level::COMMAND_MESSAGE;
pub use crate::compat::proposer::*;
use crate::error::Error;
use crate::host::watch;
use crate::limits::{MAX_BATCH_BYTES, MAX_BATCH_COMMANDS, MAX_BATCHES_IN_FLIGHT, MAX_FORWARDED_REPLY_BYTES};
use crate::protocol::forward_client::ForwardClient;
use crate::protocol::{Batch, Command};

pub type CommandResult = Result<Reply, Error>;

/// A command that waits for its place in the log.
#[doc(hidden)]
pub struct Queued {
    pub command: Command,
    pub reply: oneshot::Sender<CommandResult>,
}

/// Owns the queue of commands.
pub struct Proposer<P = Proposal> {
    pub raft: Raft,
    pub routes: Routes,
    pub leadership: watch::Receiver<Leadership>,
    pub stamp: LeaderStamp,
    /// Index of the last entry that is applied here.
    pub applied: watch::Receiver<u64>,
    pub inbox: mpsc::Receiver<P>,
    /// After this a batch is given up; its clients have given up by then.
    pub timeout: Duration,
    /// Pause between two tries.
    pub retry_interval: Duration,
}

impl<P: Into<Queued>> Proposer<P> {
    pub async fn run(mut self, shutdown: CancellationToken) {
        let mut in_flight = FuturesUnordered::new();
        loop {
            tokio::select! {
                biased;
                () = shutdown.cancelled() => return,
                Some(()) = in_flight.next(), if !in_flight.is_empty() => {}
                first = self.inbox.recv(), if in_flight.len() < MAX_BATCHES_IN_FLIGHT => {
                    let Some(first) = first else { return };
                    let (batch, replies) = self.gather(first);
                    in_flight.push(self.submission().deliver(batch, replies));
                }
            }
        }
    }

    /// Builds a batch from `first` and the queued proposals, up to the limits of a batch.
    fn gather(&mut self, first: P) -> (Batch, Vec<oneshot::Sender<CommandResult>>) {
        let (mut commands, mut replies, mut bytes) = (Vec::new(), Vec::new(), 0);
        let mut next = Some(first);
        while let Some(Queued { command, reply }) = next.map(P::into) {
            // A command whose request has timed out is dropped, so that it is not applied late.
            if !reply.is_closed() {
                bytes += command.encoded_len();
                commands.push(command);
                replies.push(reply);
            }
            let room = bytes < MAX_BATCH_BYTES && commands.len() < MAX_BATCH_COMMANDS;
            next = if room { self.inbox.try_recv().ok() } else { None };
        }
        (Batch::of(commands), replies)
    }

    fn submission(&self) -> Submission {
        Submission {
            raft: self.raft.clone(),
            routes: self.routes.clone(),
            leadership: self.leadership.clone(),
            stamp: self.stamp.clone(),
            applied: self.applied.clone(),
            deadline: Instant::now() + self.timeout,
            retry_interval: self.retry_interval,
        }
    }
}

/// Delivers one batch to the leader, with retries.
struct Submission {
    raft: Raft,
    routes: Routes,
    leadership: watch::Receiver<Leadership>,
    stamp: LeaderStamp,
    applied: watch::Receiver<u64>,
    deadline: Instant,
    retry_interval: Duration,
}

/// The result of one attempt.
enum Outcome {
    Replies(Vec<CommandResult>),
    /// No member appended the batch, so a retry is safe.
    NotTaken,
    /// The batch may have been appended, so it must not be retried.
    Unknown(Error),
}

impl Submission {
    async fn deliver(mut self, batch: Batch, replies: Vec<oneshot::Sender<CommandResult>>) {
        if batch.commands.is_empty() {
            return;
        }
        let results = match tokio::time::timeout_at(self.deadline, self.submit(batch)).await {
            Ok(Ok(results)) => results,
            Ok(Err(error)) => replies.iter().map(|_| Err(error)).collect(),
            Err(_) => replies.iter().map(|_| Err(Error::Timeout)).collect(),
        };
        assert_eq!(results.len(), replies.len(), "one reply per command");
        for (reply, result) in replies.into_iter().zip(results) {
            // The client may have gone away; its command stands all the same.
            drop(reply.send(result));
        }
    }

    async fn submit(&mut self, mut batch: Batch) -> Result<Vec<CommandResult>, Error> {
        loop {
            let leadership = self.leadership.borrow_and_update().clone();
            let outcome = match leadership {
                Leadership { is_leader: true, .. } => self.write(&mut batch).await,
                Leadership { leader: Some(leader), .. } => self.forward(leader, &batch).await,
                Leadership { leader: None, .. } => Outcome::NotTaken,
            };
            match outcome {
                Outcome::Replies(replies) => return Ok(replies),
                Outcome::Unknown(error) => return Err(error),
                Outcome::NotTaken => self.wait_for_news().await,
            }
        }
    }

    async fn write(&self, batch: &mut Batch) -> Outcome {
        match self.raft.client_write(self.stamp.encode(batch)).await {
            Ok(response) => Outcome::Replies(response.data.replies),
            Err(RaftError::APIError(ClientWriteError::ForwardToLeader(_))) => Outcome::NotTaken,
            Err(RaftError::APIError(ClientWriteError::LogEntryDiscarded(_))) => {
                Outcome::Unknown(Error::LeaderChanged)
            }
            Err(RaftError::APIError(
                ClientWriteError::ChangeMembershipError(_) | ClientWriteError::PreconditionFailed(_),
            )) => unreachable!("a batch of commands is neither a membership change nor conditional"),
            Err(RaftError::Fatal(_)) => Outcome::Unknown(Error::Stopped),
        }
    }

    async fn forward(&mut self, leader: u64, batch: &Batch) -> Outcome {
        let Some(channel) = self.routes.channel(Lane::Forward, leader) else { return Outcome::NotTaken };
        // Later batches queue behind this one, so it must not wait for a deposed leader.
        let answer = tokio::select! {
            biased;
            answer = send(channel, batch.clone(), self.routes.peers.level()) => answer,
            () = until_another_leads(&self.leadership, leader) => return Outcome::Unknown(Error::LeaderChanged),
        };
        match answer {
            Ok(response) => {
                let response = response.into_inner();
                let index = response.applied_index;
                let Some(replies) = reply_wire::replies_from(response, batch.commands.len()) else {
                    return Outcome::Unknown(Error::Unhealthy);
                };
                match self.applied.wait_for(|applied| *applied >= index).await {
                    Ok(_) => Outcome::Replies(replies),
                    Err(_) => Outcome::Unknown(Error::Stopped),
                }
            }
            Err(status) if Error::from_status(&status) == Some(Error::NotLeader) => Outcome::NotTaken,
            Err(status) if never_sent(&status) => Outcome::NotTaken,
            Err(status) => {
                Outcome::Unknown(Error::from_status(&status).unwrap_or(Error::TimeoutDueToConnectionLost))
            }
        }
    }

    /// Waits for a change of leadership, at most one retry interval. A refusal can arrive before the change that caused it.
    async fn wait_for_news(&mut self) {
        if self.leadership.changed_within(self.retry_interval).await.is_err() {
            // The sender is gone only during shutdown. The pause avoids a busy loop until then.
            tokio::time::sleep(self.retry_interval).await;
        }
    }
}

async fn send(leader: StampedChannel, batch: Batch, level: u32) -> Result<Response<ProposeResponse>, Status> {
    if level >= COMMAND_MESSAGE {
        ForwardClient::new(leader).max_decoding_message_size(MAX_FORWARDED_REPLY_BYTES).propose(batch).await
    } else {
        client_on(Lane::Forward, leader).propose(ProposeRequest { batch: Some(batch.into()) }).await
    }
}
