//! ReadIndex, shared: all readers that wait when a round starts are answered by that round.
//!
//! Promised: a reader that came before a round started, and has applied the log up to the round's index, sees every
//! write that was acknowledged before it asked (Raft §6.4). Readers that come during a round wait for the next one.

use std::time::Duration;

use balsa_wire::store::ReadIndexRequest;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::RaftError;
use openraft::raft::linearizable_read::LinearizerOption;
use openraft::{ReadPolicy, ServerState};
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use super::confirmations::{Confirmations, Sent};
use super::peers::Lane;
use super::quick_read::QuickReads;
use super::raft::Raft;
use super::types::LogId;
use super::{Leadership, Routes, until_another_leads};
use crate::error::Error;
use crate::host::watch;

/// A reader that waits for a round. It gets the index that must be applied before it reads.
pub type Reader = oneshot::Sender<Result<u64, Error>>;

/// Owns the queue of readers.
pub struct ReadRounds {
    pub raft: Raft,
    pub routes: Routes,
    pub leadership: watch::Receiver<Leadership>,
    pub inbox: mpsc::Receiver<Reader>,
    pub timeout: Duration,
    pub retry_interval: Duration,
}

impl ReadRounds {
    pub async fn run(mut self, shutdown: CancellationToken) {
        let mut quick = QuickReads::default();
        while let Some(Some(first)) = shutdown.run_until_cancelled(self.inbox.recv()).await {
            // Yielding lets requests that arrived in the same socket read join this round.
            tokio::task::yield_now().await;
            let mut readers = vec![first];
            while let Ok(reader) = self.inbox.try_recv() {
                readers.push(reader);
            }
            let result = match shutdown.run_until_cancelled(self.round(&readers, &mut quick)).await {
                Some(result) => result,
                None => Err(Error::Stopped),
            };
            for reader in readers {
                // A reader may have given up.
                let _ = reader.send(result);
            }
        }
    }

    /// Retries until it succeeds or all readers have given up.
    async fn round(&mut self, readers: &[Reader], quick: &mut QuickReads) -> Result<u64, Error> {
        let timeout = self.timeout;
        let attempts = async {
            while readers.iter().any(|reader| !reader.is_closed()) {
                let leadership = self.leadership.borrow_and_update().clone();
                match self.attempt(&leadership, quick).await {
                    Ok(index) => return Ok(index),
                    Err(Error::Stopped) => return Err(Error::Stopped),
                    // A read is safe to retry after any error.
                    Err(_) => self.leadership.changed_within(self.retry_interval).await?,
                }
            }
            Err(Error::Timeout)
        };
        tokio::time::timeout(timeout, attempts).await.unwrap_or(Err(Error::Timeout))
    }

    async fn attempt(&self, leadership: &Leadership, quick: &mut QuickReads) -> Result<u64, Error> {
        match leadership {
            Leadership { is_leader: true, .. } => self.confirm(quick).await,
            Leadership { leader: Some(leader), .. } => self.ask(*leader).await,
            Leadership { leader: None, .. } => Err(Error::NoLeader),
        }
    }

    async fn confirm(&self, quick: &mut QuickReads) -> Result<u64, Error> {
        if let Some(index) = quick.confirm(&self.raft, &self.routes).await {
            return Ok(index);
        }
        let began = tokio::time::Instant::now();
        let index = confirmed_index(&self.raft, &self.routes).await?;
        quick.choose_members(&self.routes, began.elapsed());
        Ok(index)
    }

    async fn ask(&self, leader: u64) -> Result<u64, Error> {
        let mut client = self.routes.client(Lane::Forward, leader).ok_or(Error::NoLeader)?;
        tokio::select! {
            biased;
            response = client.read_index(ReadIndexRequest {}) => {
                Ok(response.map_err(|_| Error::LeaderChanged)?.into_inner().index)
            }
            () = until_another_leads(&self.leadership, leader) => Err(Error::LeaderChanged),
        }
    }
}

/// Confirms with a majority that this member still leads, and returns the read index.
pub async fn confirmed_index(raft: &Raft, routes: &Routes) -> Result<u64, Error> {
    let confirmations = routes.peers.confirmations();
    let round = confirmations.begin_round();
    let read_at = read_log_id(raft).await?;
    let confirmed = until_confirmed(raft, confirmations, Sent { term: read_at.leader_id.term, round });
    tokio::time::timeout(round_patience(raft), confirmed).await.unwrap_or(Err(Error::NotLeader))?;
    Ok(read_at.index)
}

/// A round's heartbeat waits for the one in flight, and each may take a lease.
fn round_patience(raft: &Raft) -> Duration {
    2 * Duration::from_millis(raft.config().election_timeout_max)
}

#[deprecated(note = "late answers can make this confirm a replaced leader: use `Consensus::submit_read`")]
pub async fn confirm(raft: &Raft) -> Result<u64, Error> {
    Ok(read_log_id(raft).await?.index)
}

/// Makes raft send heartbeats, and returns an entry of this leader's term that is no older than any committed one.
async fn read_log_id(raft: &Raft) -> Result<LogId, Error> {
    let option = LinearizerOption::from(ReadPolicy::ReadIndex).with_wait_timeout(round_patience(raft));
    match raft.get_read_linearizer(option).await {
        Ok(linearizer) => Ok(*linearizer.read_log_id().log_id()),
        Err(RaftError::APIError(_)) => Err(Error::NotLeader),
        Err(RaftError::Fatal(_)) => Err(Error::Stopped),
    }
}

/// Usually returns at once, because the answers that satisfied raft were noted before it got them.
async fn until_confirmed(raft: &Raft, confirmations: &Confirmations, since: Sent) -> Result<(), Error> {
    let (mut server, mut answered) = (raft.server_metrics(), confirmations.watch());
    loop {
        {
            let now = server.borrow_watched();
            if now.state != ServerState::Leader || now.vote.leader_id.term != since.term {
                return Err(Error::NotLeader);
            }
            let voter_sets = now.membership_config.membership().get_joint_config();
            if answered.borrow_and_update().confirms(since, now.id, voter_sets) {
                return Ok(());
            }
        }
        tokio::select! {
            biased;
            changed = answered.changed() => changed?,
            changed = server.changed() => changed.map_err(|_| Error::Stopped)?,
        }
    }
}
