//! The one thread that owns the [`Applier`]: disk work stays away from the async workers.
//!
//! In: committed entries and snapshot jobs, in order. Out: one answer each. This thread answers local proposals itself, which
//! saves waking another one.
//! Promised: the applied index advances after a change is visible to readers, and before its proposer gets the reply.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use balsa_base::causes::with_causes;
use balsa_wire::store::command::Op;
use balsa_wire::store::{MemberAdd, MemberRecord};
use bytes::Bytes;
use tokio::sync::{mpsc, oneshot};

use super::snapshot::SnapshotDir;
use super::types::{
    BatchReply, EncodedBatch, Entry, LogId, Membership, Payload, SnapshotMeta, StoredMembership, TypeConfig,
};
use super::{MemberNode, codec};
use crate::apply::{AppliedPosition, Applier, FatalError, Syncer};
use crate::auth::Caller;
use crate::host::{self, watch};
use crate::protocol::{Batch, Command};

/// Jobs that wait for the thread. Raft's worker sends one at a time.
const QUEUE: usize = 4;

enum Job {
    Apply { committed: Committed, done: Done<()> },
    Checkpoint { dir: PathBuf, done: Done<()> },
    Install { dir: Arc<SnapshotDir>, meta: SnapshotMeta, done: Done<()> },
    Lend { done: Done<Syncer> },
}

/// Committed entries, each with the responder of its proposal, if any.
#[derive(Default)]
pub struct Committed {
    pub entries: Vec<Entry>,
    pub responders: Vec<Option<Responder>>,
}

pub type Responder = openraft::storage::ApplyResponder<TypeConfig>;

type Done<T> = oneshot::Sender<io::Result<T>>;

/// Cheap to clone. The thread ends with its last handle.
#[derive(Clone)]
pub struct ApplyHandle {
    jobs: mpsc::Sender<Job>,
}

/// The applied position and membership at the member's start.
pub struct AppliedState {
    pub last_applied: Option<LogId>,
    pub membership: StoredMembership,
}

pub fn applied_state(applier: &Applier) -> Result<AppliedState, codec::DecodeError> {
    let (log_id, membership) = applier.applied();
    let last_applied = log_id.as_ref().map(codec::decode_log_id).transpose()?;
    let membership = membership.as_ref().map(codec::decode_membership).transpose()?.unwrap_or_default();
    Ok(AppliedState { last_applied, membership })
}

/// Starts the thread. It publishes the index of the last applied entry on `applied_index`.
pub fn spawn(applier: Applier, applied_index: watch::Sender<u64>) -> io::Result<ApplyHandle> {
    let (jobs, receiver) = mpsc::channel(QUEUE);
    host::spawn_thread("apply", ApplyThread { applier, applied_index }.run(receiver))?;
    Ok(ApplyHandle { jobs })
}

impl ApplyHandle {
    /// Returns once all entries are applied and their proposals answered.
    pub async fn apply(&self, committed: Committed) -> io::Result<()> {
        self.ask(|done| Job::Apply { committed, done }).await
    }

    pub async fn checkpoint(&self, dir: PathBuf) -> io::Result<()> {
        // A checkpoint flushes the state on the apply thread. Syncing first keeps that pause short.
        self.sync().await?;
        self.ask(|done| Job::Checkpoint { dir, done }).await
    }

    pub async fn install(&self, dir: Arc<SnapshotDir>, meta: SnapshotMeta) -> io::Result<()> {
        self.ask(|done| Job::Install { dir, meta, done }).await
    }

    /// Everything applied so far survives a power cut once this returns. Applying goes on meanwhile.
    pub async fn sync(&self) -> io::Result<()> {
        let syncer = self.ask(|done| Job::Lend { done }).await?;
        let synced = host::spawn_blocking(move || syncer.sync()).await;
        synced.map_err(io::Error::other)?.map_err(fatal)
    }

    async fn ask<T>(&self, job: impl FnOnce(Done<T>) -> Job) -> io::Result<T> {
        let (done, answer) = oneshot::channel();
        let gone = || io::Error::other("the apply thread is gone");
        self.jobs.send(job(done)).await.map_err(|_| gone())?;
        answer.await.map_err(|_| gone())?
    }
}

struct ApplyThread {
    applier: Applier,
    applied_index: watch::Sender<u64>,
}

impl ApplyThread {
    /// Runs each job even if its caller has stopped waiting for the answer.
    async fn run(mut self, mut jobs: mpsc::Receiver<Job>) {
        while let Some(job) = jobs.recv().await {
            match job {
                Job::Apply { committed, done } => drop(done.send(self.apply(committed))),
                Job::Checkpoint { dir, done } => {
                    drop(done.send(self.applier.checkpoint(&dir).map_err(fatal)))
                }
                Job::Install { dir, meta, done } => drop(done.send(self.install(&dir, &meta))),
                Job::Lend { done } => drop(done.send(Ok(self.applier.syncer()))),
            }
        }
    }

    fn apply(&mut self, committed: Committed) -> io::Result<()> {
        let Committed { entries, responders } = committed;
        let Some(last) = entries.last().map(|entry| entry.log_id) else { return Ok(()) };
        let work = entries.iter().map(decode).collect::<io::Result<Vec<_>>>()?;
        let replies = self.applier.apply_entries(&work).map_err(fatal)?;
        assert_eq!(replies.len(), responders.len(), "one reply list per entry");
        self.applied_index.send_replace(last.index);
        for (responder, replies) in responders.into_iter().zip(replies) {
            if let Some(responder) = responder {
                responder.send(BatchReply { replies });
            }
        }
        Ok(())
    }

    fn install(&mut self, dir: &SnapshotDir, meta: &SnapshotMeta) -> io::Result<()> {
        let end = meta.last_log_id.map_or(0, |last| last.index + 1);
        assert!(end >= self.applier.applied_index(), "a snapshot never takes back an applied entry");
        self.applier.install(dir.path()).map_err(io::Error::other)?;
        let found = applied_state(&self.applier).map_err(io::Error::other)?;
        if found.last_applied != meta.last_log_id {
            let (found, want) = (found.last_applied, meta.last_log_id);
            return Err(io::Error::other(format!(
                "the snapshot holds the state of {found:?} and not of {want:?}"
            )));
        }
        self.applied_index.send_replace(meta.last_log_id.map_or(0, |log_id| log_id.index));
        Ok(())
    }
}

/// Raft keeps only the text of an error.
fn fatal(error: FatalError) -> io::Error {
    io::Error::other(with_causes(&error))
}

pub(super) fn decode(entry: &Entry) -> io::Result<(AppliedPosition, Batch)> {
    let (batch, membership) = match &entry.payload {
        Payload::Blank => (Batch::default(), None),
        Payload::Normal(EncodedBatch { bytes }) => {
            (Batch::read(bytes.clone()).map_err(io::Error::other)?, None)
        }
        Payload::Membership(membership) => {
            let stored = StoredMembership::new(Some(entry.log_id), membership.clone());
            let is_first = entry.log_id.index == 0;
            let batch = if is_first { first_members(membership) } else { Batch::default() };
            (batch, Some(codec::encode_membership(&stored)))
        }
    };
    Ok((position(entry.log_id, membership), batch))
}

/// Turns the log's first membership into the commands that fill the table of members.
fn first_members(membership: &Membership) -> Batch {
    let command = |(id, node): (&u64, &MemberNode)| {
        let member = MemberRecord {
            member_id: *id,
            name: node.name.clone(),
            peer_urls: node.peer_urls.clone(),
            ..Default::default()
        };
        let add = MemberAdd { member: Some(member), max_learners: 0 };
        Command::of_op(Caller::Server, Op::MemberAdd(add))
    };
    Batch::of(membership.nodes().map(command).collect())
}

/// Raft's first index is 0 here; the state counts from 1, as etcd does.
fn position(log_id: LogId, membership: Option<Bytes>) -> AppliedPosition {
    AppliedPosition { log_index: log_id.index + 1, log_id: codec::encode_log_id(&log_id), membership }
}
