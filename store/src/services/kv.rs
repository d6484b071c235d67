//! `etcdserverpb.KV`: checks what needs no state, then reads here or proposes.

use std::time::Instant;

use balsa_wire::etcd::etcdserverpb::kv_server::Kv;
use balsa_wire::etcd::etcdserverpb::request_op::Request as OpRequest;
use balsa_wire::etcd::etcdserverpb::{
    CompactionRequest, CompactionResponse, DeleteRangeRequest, DeleteRangeResponse, PutRequest, PutResponse,
    RangeRequest, RangeResponse, RangeStreamResponse, ResponseHeader, TxnRequest, TxnResponse,
};
use balsa_wire::store::command::Op;
use bytes::BytesMut;
use futures::stream::BoxStream;
use prost::Message;
use tonic::{Request, Response, Status};

use super::{Answer, Shared, range_stream};
use crate::apply::{Reply, check, txn};
use crate::auth::Caller;
use crate::authorizer::{Authorizer, Sender};
use crate::context::MemberContext;
use crate::error::Error;
use crate::host;
use crate::maintenance::archive_room;
use crate::maintenance::quota::Quota;
use crate::mvcc::Mvcc;
use crate::net::credentials::Credentials;

/// etcd also counts the header of a request's log entry, with an id of 10 bytes. (On every second etcd member the id has a byte
/// less, so that member takes a request that is a byte longer.)
const ENTRY_HEADER_BYTES: usize = 14;

/// Cheap to clone.
#[derive(Clone)]
pub struct KvService {
    context: MemberContext,
    authorizer: Authorizer,
    quota: Quota,
    max_request_bytes: usize,
    max_txn_ops: usize,
}

impl KvService {
    pub fn new(shared: &Shared) -> Self {
        let Shared { context, authorizer, quota, max_request_bytes, max_txn_ops, .. } = shared;
        KvService {
            context: context.clone(),
            authorizer: authorizer.clone(),
            quota: quota.clone(),
            max_request_bytes: *max_request_bytes,
            max_txn_ops: *max_txn_ops,
        }
    }

    async fn propose(&self, sender: &Sender, op: Op, request_bytes: usize) -> Result<Reply, Status> {
        let field_bytes = 1 + prost::length_delimiter_len(request_bytes) + request_bytes;
        if ENTRY_HEADER_BYTES + field_bytes > self.max_request_bytes {
            return Err(Error::RequestTooLarge.into());
        }
        // The quota may raise an alarm that stops all writes, so a write without permission must not reach it.
        if !self.authorizer.is_open() {
            self.authorizer
                .admit(&sender.credentials, |permit| permit.command(&op, &self.authorizer.lessor))
                .await?;
        }
        self.quota.admit(&op).await?;
        archive_room::admit(&self.context, &op).await?;
        Ok(self.authorizer.propose_write(sender, op).await?)
    }

    pub(super) async fn txn_of(&self, sender: &Sender, request: TxnRequest) -> Result<TxnResponse, Status> {
        check::txn(&request, self.max_txn_ops)?;
        let mut response = if txn::is_read_only(&request) {
            if !all_serializable(&request) {
                self.context.consensus.read_barrier().await?;
            }
            let caller = self.authorizer.caller(&sender.credentials).await?;
            self.authorizer.ask(&caller, |permit| permit.txn(&request, &self.authorizer.lessor))?;
            let response = self.read(true, move |mvcc| mvcc.txn_read_only(&request)).await?;
            self.authorizer.unchanged(&caller)?;
            response
        } else {
            let request_bytes = request.encoded_len();
            match self.propose(sender, Op::Txn(request), request_bytes).await? {
                Reply::Txn(response) => response,
                other => mismatch(other),
            }
        };
        self.context.fill(&mut response.header);
        Ok(response)
    }

    /// The reply as bytes behind `room_bytes`: what the gRPC port serves (see [`super::range_bytes`]).
    pub async fn range_wire(
        &self,
        request: Request<RangeRequest>,
        room_bytes: usize,
    ) -> Result<BytesMut, Status> {
        let base = self.context.header();
        let header = move |revision| ResponseHeader { revision, ..base };
        let read = move |mvcc: &Mvcc, request: &RangeRequest| mvcc.range_wire(request, header, room_bytes);
        self.read_range(request, read).await
    }

    /// Every range of the service passes here: checks first, then the barrier, then the permission. Returns the request and its
    /// caller.
    async fn admit_range(&self, request: Request<RangeRequest>) -> Result<(RangeRequest, Caller), Error> {
        let credentials = Credentials::of(&request);
        let request = request.into_inner();
        check::range(&request)?;
        if !request.serializable {
            if self.context.is_learner() {
                return Err(Error::NotSupportedForLearner);
            }
            self.context.consensus.read_barrier().await?;
        }
        let caller = self.authorizer.caller(&credentials).await?;
        self.authorizer.ask(&caller, |permit| permit.range(&request))?;
        Ok((request, caller))
    }

    async fn read_range<T: Send + 'static>(
        &self,
        request: Request<RangeRequest>,
        read: impl FnOnce(&Mvcc, &RangeRequest) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Status> {
        let (request, caller) = self.admit_range(request).await?;
        // The index counts what lives now; whatever else has a range looks at the disk for each key.
        let counts_only = request.count_only && request.revision <= 0;
        let many_keys = !request.range_end.is_empty() && !counts_only;
        let began = Instant::now();
        let answer = self.read(many_keys, move |mvcc| read(mvcc, &request)).await;
        self.context.consensus.metrics().range_seconds.observe(answer.is_ok(), began.elapsed());
        let answer = answer?;
        self.authorizer.unchanged(&caller)?;
        Ok(answer)
    }

    /// Readers of many keys may wait for the disk for long, and do so away from the async workers.
    async fn read<T: Send + 'static>(
        &self,
        many_keys: bool,
        read: impl FnOnce(&Mvcc) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        if !many_keys {
            return read(&self.context.mvcc);
        }
        let mvcc = self.context.mvcc.clone();
        host::spawn_blocking(move || read(&mvcc)).await.unwrap_or(Err(Error::Stopped))
    }
}

/// A reply of another kind than the command's would be a bug of apply.
fn mismatch(reply: Reply) -> ! {
    panic!("apply answered a command with {reply:?}")
}

#[tonic::async_trait]
impl Kv for KvService {
    type RangeStreamStream = BoxStream<'static, Result<RangeStreamResponse, Status>>;

    async fn range(&self, request: Request<RangeRequest>) -> Answer<RangeResponse> {
        let mut response = self.read_range(request, |mvcc, request| mvcc.range(request)).await?;
        self.context.fill(&mut response.header);
        Ok(Response::new(response))
    }

    async fn range_stream(&self, request: Request<RangeRequest>) -> Answer<Self::RangeStreamStream> {
        let (request, _) = self.admit_range(request).await?;
        range_stream::check(&request)?;
        let chunks = range_stream::chunks(self.context.clone(), request, self.max_request_bytes);
        Ok(Response::new(Box::pin(chunks)))
    }

    async fn put(&self, request: Request<PutRequest>) -> Answer<PutResponse> {
        let sender = Sender::of(&request)?;
        let request = request.into_inner();
        check::put(&request)?;
        let request_bytes = request.encoded_len();
        match self.propose(&sender, Op::Put(request), request_bytes).await? {
            Reply::Put(mut response) => {
                self.context.fill(&mut response.header);
                Ok(Response::new(response))
            }
            other => mismatch(other),
        }
    }

    async fn delete_range(&self, request: Request<DeleteRangeRequest>) -> Answer<DeleteRangeResponse> {
        let sender = Sender::of(&request)?;
        let request = request.into_inner();
        check::delete_range(&request)?;
        let request_bytes = request.encoded_len();
        match self.propose(&sender, Op::DeleteRange(request), request_bytes).await? {
            Reply::DeleteRange(mut response) => {
                self.context.fill(&mut response.header);
                Ok(Response::new(response))
            }
            other => mismatch(other),
        }
    }

    async fn txn(&self, request: Request<TxnRequest>) -> Answer<TxnResponse> {
        let sender = Sender::of(&request)?;
        self.txn_of(&sender, request.into_inner()).await.map(Response::new)
    }

    async fn compact(&self, request: Request<CompactionRequest>) -> Answer<CompactionResponse> {
        let sender = Sender::of(&request)?;
        let request = request.into_inner();
        let (physical, revision) = (request.physical, request.revision);
        match self.propose(&sender, Op::Compaction(request), 0).await? {
            Reply::Compaction(mut response) => {
                if physical {
                    self.context.mvcc.compaction_removed(revision).await?;
                }
                self.context.fill(&mut response.header);
                Ok(Response::new(response))
            }
            other => mismatch(other),
        }
    }
}

/// A read-only transaction is local if each of its ranges is.
fn all_serializable(request: &TxnRequest) -> bool {
    request.success.iter().chain(&request.failure).all(|op| match &op.request {
        Some(OpRequest::RequestRange(range)) => range.serializable,
        Some(OpRequest::RequestTxn(inner)) => all_serializable(inner),
        Some(OpRequest::RequestPut(_) | OpRequest::RequestDeleteRange(_)) | None => false,
    })
}
