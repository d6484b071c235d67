//! `v3lockpb.Lock`: the client with the oldest key below `name/` holds the lock, as long as its lease lives.
//!
//! It is not a mutex by itself: a slow holder may act after its lease has ended. Guard what the lock protects with a compare on
//! the key that `Lock` returned.

use balsa_wire::etcd::etcdserverpb::range_request::SortOrder;
use balsa_wire::etcd::etcdserverpb::{ResponseHeader, TxnRequest};
use balsa_wire::etcd::v3lockpb::lock_server::Lock;
use balsa_wire::etcd::v3lockpb::{LockRequest, LockResponse, UnlockRequest, UnlockResponse};
use bytes::Bytes;
use tonic::{Request, Response, Status};

use super::lock_queue::{self, LockQueue};
use super::{Answer, Shared};

/// Stock etcd's words.
const SESSION_EXPIRED: &str = "mutex: session is expired";

pub struct LockService {
    queue: LockQueue,
}

impl LockService {
    pub fn new(shared: &Shared) -> Self {
        LockService { queue: LockQueue::new(shared) }
    }
}

/// The key of a client that waits for the lock. It is deleted if the client goes away.
struct Waiting {
    queue: LockQueue,
    place: Option<Bytes>,
}

impl Drop for Waiting {
    fn drop(&mut self) {
        let Some(place) = self.place.take() else { return };
        let queue = self.queue.clone();
        balsa_base::task::spawn(async move {
            if let Err(status) = queue.delete(place).await {
                tracing::info!(
                    message = status.message(),
                    "a place in a lock's queue stays until its lease ends"
                );
            }
        });
    }
}

#[tonic::async_trait]
impl Lock for LockService {
    async fn lock(&self, request: Request<LockRequest>) -> Answer<LockResponse> {
        let queue = self.queue.of(&request);
        let LockRequest { name, lease } = request.into_inner();
        let lease = queue.lease(lease).await?;
        let key = lock_queue::place(&name, lease);
        let header = acquire(&queue, &name, lease, &key).await?;
        Ok(Response::new(LockResponse { header, key }))
    }

    async fn unlock(&self, request: Request<UnlockRequest>) -> Answer<UnlockResponse> {
        let queue = self.queue.of(&request);
        let header = queue.delete(request.into_inner().key).await?;
        Ok(Response::new(UnlockResponse { header }))
    }
}

async fn acquire(
    queue: &LockQueue,
    name: &[u8],
    lease: i64,
    key: &Bytes,
) -> Result<Option<ResponseHeader>, Status> {
    let prefix = lock_queue::prefix(name);
    let holder = || lock_queue::get(lock_queue::first(prefix.clone(), SortOrder::Ascend));
    let entered = queue
        .txn(TxnRequest {
            compare: vec![lock_queue::created_at(key.clone(), 0)],
            success: vec![lock_queue::put(key.clone(), Bytes::new(), lease), holder()],
            failure: vec![lock_queue::get(lock_queue::one(key.clone())), holder()],
        })
        .await?;
    let own_revision = if entered.succeeded {
        lock_queue::revision(&entered.header)
    } else {
        lock_queue::found(&entered, 0).first().map_or(0, |own| own.create_revision)
    };
    if lock_queue::found(&entered, 1).first().is_none_or(|holder| holder.create_revision == own_revision) {
        return Ok(entered.header);
    }
    let mut waiting = Waiting { queue: queue.clone(), place: Some(key.clone()) };
    queue.wait_for_turn(&prefix, own_revision - 1).await?;
    let own = queue.range(lock_queue::one(key.clone())).await?;
    waiting.place = None;
    if own.kvs.is_empty() { Err(Status::unknown(SESSION_EXPIRED)) } else { Ok(own.header) }
}
