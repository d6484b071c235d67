//! `v3electionpb.Election`: the candidate with the oldest key below `name/` leads, and that key's value is its proclamation.

use balsa_wire::etcd::etcdserverpb::range_request::SortOrder;
use balsa_wire::etcd::etcdserverpb::{ResponseHeader, TxnRequest, WatchResponse};
use balsa_wire::etcd::mvccpb::KeyValue;
use balsa_wire::etcd::mvccpb::event::EventType;
use balsa_wire::etcd::v3electionpb::election_server::Election;
use balsa_wire::etcd::v3electionpb::{
    CampaignRequest, CampaignResponse, LeaderKey, LeaderRequest, LeaderResponse, ProclaimRequest,
    ProclaimResponse, ResignRequest, ResignResponse,
};
use bytes::Bytes;
use futures::StreamExt;
use futures::stream::BoxStream;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};

use super::lock_queue::{self, LockQueue};
use super::{Answer, Shared};
use crate::limits::STREAM_BUFFER;
use crate::mvcc::prefix_end;
use crate::watch::WatchStream;

/// Stock etcd's words, of code `Unknown` all.
const NOT_LEADER: &str = "election: not leader";
const NO_LEADER: &str = "election: no leader";
const NO_LEADER_FIELD: &str = "\"leader\" field must be provided";

pub struct ElectionService {
    queue: LockQueue,
}

impl ElectionService {
    pub fn new(shared: &Shared) -> Self {
        ElectionService { queue: LockQueue::new(shared) }
    }
}

/// A candidate whose client has gone away resigns.
struct Candidacy {
    queue: LockQueue,
    standing: Option<LeaderKey>,
}

impl Drop for Candidacy {
    fn drop(&mut self) {
        let Some(standing) = self.standing.take() else { return };
        let queue = self.queue.clone();
        balsa_base::task::spawn(async move {
            if let Err(status) = resign(&queue, standing).await {
                tracing::info!(message = status.message(), "a candidacy stays until its lease ends");
            }
        });
    }
}

#[tonic::async_trait]
impl Election for ElectionService {
    type ObserveStream = BoxStream<'static, Result<LeaderResponse, Status>>;

    async fn campaign(&self, request: Request<CampaignRequest>) -> Answer<CampaignResponse> {
        let queue = self.queue.of(&request);
        let CampaignRequest { name, lease, value } = request.into_inner();
        let lease = queue.lease(lease).await?;
        let key = lock_queue::place(&name, lease);
        let entered = queue
            .txn(TxnRequest {
                compare: vec![lock_queue::created_at(key.clone(), 0)],
                success: vec![lock_queue::put(key.clone(), value.clone(), lease)],
                failure: vec![lock_queue::get(lock_queue::one(key.clone()))],
            })
            .await?;
        let mut leader = LeaderKey { name, key, rev: lock_queue::revision(&entered.header), lease };
        let mut candidacy = Candidacy { queue: queue.clone(), standing: None };
        if let Some(own) = lock_queue::found(&entered, 0).first() {
            leader.rev = own.create_revision;
            candidacy.standing = Some(leader.clone());
            if own.value != value {
                proclaim(&queue, leader.clone(), value).await?;
            }
        }
        candidacy.standing = Some(leader.clone());
        queue.wait_for_turn(&lock_queue::prefix(&leader.name), leader.rev - 1).await?;
        candidacy.standing = None;
        Ok(Response::new(CampaignResponse { header: entered.header, leader: Some(leader) }))
    }

    async fn proclaim(&self, request: Request<ProclaimRequest>) -> Answer<ProclaimResponse> {
        let queue = self.queue.of(&request);
        let ProclaimRequest { leader, value } = request.into_inner();
        let leader = leader.ok_or_else(|| Status::unknown(NO_LEADER_FIELD))?;
        let header = proclaim(&queue, leader, value).await?;
        Ok(Response::new(ProclaimResponse { header }))
    }

    async fn leader(&self, request: Request<LeaderRequest>) -> Answer<LeaderResponse> {
        let queue = self.queue.of(&request);
        let prefix = lock_queue::prefix(&request.into_inner().name);
        let found = queue.range(lock_queue::first(prefix, SortOrder::Ascend)).await?;
        match found.kvs.into_iter().next() {
            Some(kv) => Ok(Response::new(LeaderResponse { header: found.header, kv: Some(kv) })),
            None => Err(Status::unknown(NO_LEADER)),
        }
    }

    async fn observe(&self, request: Request<LeaderRequest>) -> Answer<Self::ObserveStream> {
        let queue = self.queue.of(&request);
        let prefix = lock_queue::prefix(&request.into_inner().name);
        let (leaders, stream) = mpsc::channel(STREAM_BUFFER);
        let observer = Observer { queue, prefix, leaders };
        balsa_base::task::spawn(async move {
            let client = observer.leaders.clone();
            tokio::select! {
                biased;
                () = client.closed() => {}
                // Stock ends the stream without an error when the watch behind it ends.
                ended = observer.run() => if let Err(status) = ended {
                    tracing::debug!(message = status.message(), "an observation ended");
                },
            }
        });
        Ok(Response::new(ReceiverStream::new(stream).boxed()))
    }

    async fn resign(&self, request: Request<ResignRequest>) -> Answer<ResignResponse> {
        let queue = self.queue.of(&request);
        let leader = request.into_inner().leader.ok_or_else(|| Status::unknown(NO_LEADER_FIELD))?;
        let header = resign(&queue, leader).await?;
        Ok(Response::new(ResignResponse { header }))
    }
}

/// Only while the key is still the one that won.
async fn proclaim(
    queue: &LockQueue,
    leader: LeaderKey,
    value: Bytes,
) -> Result<Option<ResponseHeader>, Status> {
    let written = queue
        .txn(TxnRequest {
            compare: vec![lock_queue::created_at(leader.key.clone(), leader.rev)],
            success: vec![lock_queue::put(leader.key, value, leader.lease)],
            failure: Vec::new(),
        })
        .await?;
    if written.succeeded { Ok(written.header) } else { Err(Status::unknown(NOT_LEADER)) }
}

/// A candidate that no longer leads has nothing to resign from, which is no error.
async fn resign(queue: &LockQueue, leader: LeaderKey) -> Result<Option<ResponseHeader>, Status> {
    let resigned = queue
        .txn(TxnRequest {
            compare: vec![lock_queue::created_at(leader.key.clone(), leader.rev)],
            success: vec![lock_queue::delete(leader.key)],
            failure: Vec::new(),
        })
        .await?;
    Ok(resigned.header)
}

/// Reports the leader and its proclamation at each change. It may skip short-lived ones.
struct Observer {
    queue: LockQueue,
    prefix: Bytes,
    leaders: mpsc::Sender<Result<LeaderResponse, Status>>,
}

impl Observer {
    async fn run(&self) -> Result<(), Status> {
        loop {
            let (header, kv) = self.leader().await?;
            let next_revision = lock_queue::revision(&header) + 1;
            let key = kv.key.clone();
            if self.say(header, kv).await.is_err() {
                return Ok(());
            }
            let mut watcher = self.queue.watch(key, Bytes::new(), next_revision).await?;
            while let Some(proclaimed) = next_put(&self.queue, &mut watcher).await? {
                for (header, kv) in proclaimed {
                    if self.say(header, kv).await.is_err() {
                        return Ok(());
                    }
                }
            }
        }
    }

    async fn leader(&self) -> Result<(Option<ResponseHeader>, KeyValue), Status> {
        let found = self.queue.range(lock_queue::first(self.prefix.clone(), SortOrder::Ascend)).await?;
        if let Some(kv) = found.kvs.into_iter().next() {
            return Ok((found.header, kv));
        }
        let from = lock_queue::revision(&found.header);
        let end = prefix_end(&self.prefix).into();
        let mut watcher = self.queue.watch(self.prefix.clone(), end, from).await?;
        loop {
            let response = self.queue.next(&mut watcher).await?;
            if let Some(put) = puts(&response).into_iter().next() {
                return Ok(put);
            }
        }
    }

    async fn say(
        &self,
        mut header: Option<ResponseHeader>,
        kv: KeyValue,
    ) -> Result<(), mpsc::error::SendError<Result<LeaderResponse, Status>>> {
        self.queue.fill(&mut header);
        self.leaders.send(Ok(LeaderResponse { header, kv: Some(kv) })).await
    }
}

/// `None` once the key is deleted.
async fn next_put(
    queue: &LockQueue,
    watcher: &mut WatchStream,
) -> Result<Option<Vec<(Option<ResponseHeader>, KeyValue)>>, Status> {
    let response = queue.next(watcher).await?;
    let deleted = response.events.iter().any(|event| event.r#type() == EventType::Delete);
    Ok(if deleted { None } else { Some(puts(&response)) })
}

/// Each with a header at its own revision.
fn puts(response: &WatchResponse) -> Vec<(Option<ResponseHeader>, KeyValue)> {
    let puts = response.events.iter().filter(|event| event.r#type() == EventType::Put);
    puts.filter_map(|event| event.kv.clone())
        .map(|kv| (Some(ResponseHeader { revision: kv.mod_revision, ..ResponseHeader::default() }), kv))
        .collect()
}
