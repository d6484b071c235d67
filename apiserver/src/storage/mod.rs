//! Reads and writes an etcd v3 cluster over gRPC.
//!
//! Each write is one Txn guarded by the key's mod revision (`txn`), which is the object's resourceVersion.
//! Claims (allocated addresses and ports) are keys made and removed in the same Txn as their owner, so that two
//! apiservers can never give one out twice. Shapes of the calls: the Kubernetes contract with etcd.

mod archive;
mod at_rest;
mod call;
mod compactor;
mod connect;
mod error;
mod follow;
mod gets;
mod lease;
mod members;
mod overrides;
mod overview;
mod presence;
mod txn;
mod version;
mod watch;
mod writes;

#[cfg(test)]
pub(crate) mod fake;
#[cfg(test)]
mod members_test;

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use balsa_wire::etcd::etcdserverpb as pb;
use balsa_wire::etcd::etcdserverpb::kv_client::KvClient;
use balsa_wire::etcd::mvccpb::KeyValue;
use bytes::Bytes;
use tokio_util::sync::CancellationToken;
use tonic::metadata::MetadataValue;
use tonic::transport::Channel;

pub(crate) use archive::ArchiveError;
pub use compactor::Compactor;
pub use connect::{ConnectError, EtcdConfig, EtcdTls};
pub use error::StoreError;
pub use follow::EtcdFiles;
pub(crate) use overrides::Override;
pub use txn::{Claims, Guard, Renewal};
pub use watch::Watch;

use crate::encryption::Encryption;
use crate::limits;
use crate::metrics::{Operation, StoreMetrics};
use crate::serving;
use at_rest::AtRest;
use members::{Members, Pace};

/// Cheap handle; all clones share one HTTP/2 connection to each member.
#[derive(Clone)]
pub struct Store {
    members: Arc<Members>,
    leases: Arc<lease::Leases>,
    gets: Arc<parking_lot::Mutex<gets::Gets>>,
    /// The newest compaction that the [`Compactor`] knows of.
    compacted: Arc<AtomicU64>,
    pub metrics: StoreMetrics,
    /// `/registry/`
    prefix: Arc<str>,
    at_rest: AtRest,
    /// A change of keys wakes only one task, so the main store passes it on to the others through this.
    relayed_keys: Option<Arc<tokio::sync::Notify>>,
    /// Other stores, each with the storage prefixes of its resources.
    others: Arc<[(Vec<&'static str>, Store)]>,
}

/// A value and the revision it was written at.
#[derive(Debug, Clone)]
pub struct Stored {
    pub bytes: Bytes,
    pub revision: u64,
}

/// One page of a range.
pub struct Page {
    pub kvs: Vec<KeyValue>,
    pub more: bool,
    /// Keys from the start key on, this page included.
    pub count: u64,
    /// The store's revision when it answered.
    pub revision: u64,
}

impl Store {
    /// Connects lazily: fails only on addresses or certificates that can never work.
    pub fn connect(config: &EtcdConfig) -> Result<Store, ConnectError> {
        let pace = Pace { interval: limits::ETCD_SIGN_INTERVAL, patience: limits::ETCD_SIGN_PATIENCE };
        Ok(Store::on(Members::new(connect::endpoints(config)?, pace), &config.prefix))
    }

    fn on(members: Members, prefix: &str) -> Store {
        let members = Arc::new(members);
        let prefix = format!("/{}/", prefix.trim_matches('/')).into();
        Store {
            leases: Arc::new(lease::Leases::new(members.clone(), limits::EVENT_TTL, limits::LEASE_REUSE)),
            gets: Arc::default(),
            compacted: Arc::default(),
            metrics: StoreMetrics::default(),
            members,
            prefix,
            at_rest: AtRest::default(),
            relayed_keys: None,
            others: Arc::default(),
        }
    }

    /// Events expire after `ttl`, or never if it is zero. Those written within `reuse` share a lease.
    pub fn expiring(self, ttl: Duration, reuse: Duration) -> Store {
        Store { leases: Arc::new(lease::Leases::new(self.members.clone(), ttl, reuse)), ..self }
    }

    /// From now on values are encrypted. Before the first is read or written.
    pub fn encrypted(self, encryption: Encryption) -> Store {
        Store { at_rest: AtRest::new(encryption, &self.prefix), ..self }
    }

    /// Follows which members answer, until `shutdown`. Without it a silent member is noticed late.
    pub async fn watch_over(self, shutdown: CancellationToken) {
        self.members.watch_over(shutdown).await;
    }

    /// May still be false for one interval after another API server has compacted the revision.
    pub(crate) fn is_compacted(&self, revision: u64) -> bool {
        revision < self.compacted.load(Ordering::Relaxed)
    }

    /// `/registry/`
    pub fn prefix(&self) -> &str {
        &self.prefix
    }

    /// `/registry/<resource>[/<namespace>]/<name>`
    pub fn key(&self, resource_prefix: &str, namespace: &str, name: &str) -> String {
        if namespace.is_empty() {
            format!("{}{resource_prefix}/{name}", self.prefix)
        } else {
            format!("{}{resource_prefix}/{namespace}/{name}", self.prefix)
        }
    }

    /// Linearizable read of one key.
    pub async fn get(&self, key: &str) -> Result<Option<Stored>, StoreError> {
        let mut found =
            self.measured(Operation::Get, key.as_bytes(), self.of_key(key).gathered_get(key)).await?;
        self.at_rest.open(&mut found).await?;
        Ok(found.pop().map(stored))
    }

    /// Whether the value would be encrypted in another way today: then it must be written even if nothing changes.
    pub async fn is_stale(&self, key: &str) -> Result<bool, StoreError> {
        if self.at_rest.is_plain() {
            return Ok(false);
        }
        self.at_rest.open(&mut self.of_key(key).gathered_get(key).await?).await
    }

    /// The newest revision of the whole store, linearizable.
    pub async fn current_revision(&self) -> Result<u64, StoreError> {
        let key = format!("{}health", self.prefix);
        let request = pb::RangeRequest { key: key.into(), limit: 1, count_only: true, ..Default::default() };
        let response = self.range_call(request).await?;
        Ok(response.header.map_or(0, |header| header.revision as u64))
    }

    /// For health checks: that every store answers, and soon.
    pub async fn check_health(&self) -> Result<(), StoreError> {
        self.check_health_within(limits::ETCD_HEALTH_TIMEOUT).await
    }

    pub async fn check_health_within(&self, timeout: Duration) -> Result<(), StoreError> {
        let answer = tokio::time::timeout(
            timeout,
            futures::future::try_join_all(self.each().map(Store::current_revision)),
        );
        answer.await.map_err(|_| StoreError::Timeout)?.map(drop)
    }

    /// Asks this store alone, and none of its overrides.
    pub(crate) async fn answers_within(&self, timeout: Duration) -> bool {
        matches!(tokio::time::timeout(timeout, self.current_revision()).await, Ok(Ok(_)))
    }

    /// Returns when other keys decrypt values than before.
    pub async fn keys_changed(&self) {
        if let Some(relayed) = &self.relayed_keys {
            return relayed.notified().await;
        }
        self.at_rest.keys_changed().await;
        self.each().flat_map(|other| &other.relayed_keys).for_each(|relayed| relayed.notify_one());
    }

    /// How the plugins are that keep keys of values; None without any.
    pub async fn check_plugins(&self) -> Option<Result<(), String>> {
        self.at_rest.check_plugins().await
    }

    /// Keys in `[start, end)` in order; `revision` 0 means now.
    pub async fn range(
        &self,
        start: Vec<u8>,
        end: Vec<u8>,
        limit: i64,
        revision: u64,
    ) -> Result<Page, StoreError> {
        let first = Bytes::from(start);
        let request = pb::RangeRequest {
            key: first.clone(),
            range_end: end.into(),
            limit,
            revision: revision as i64,
            ..Default::default()
        };
        let mut response = self.measured(Operation::List, &first, self.range_call(request)).await?;
        self.at_rest.open(&mut response.kvs).await?;
        Ok(Page {
            more: response.more,
            count: response.count as u64,
            revision: response.header.map_or(0, |header| header.revision as u64),
            kvs: response.kvs,
        })
    }

    async fn measured<T>(
        &self,
        operation: Operation,
        key: &[u8],
        call: impl Future<Output = Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        let started = Instant::now();
        let outcome = call.await;
        let key = std::str::from_utf8(key).unwrap_or_default();
        let key = key.strip_prefix(&*self.prefix).unwrap_or_default();
        self.metrics.observe(operation, key, started.elapsed(), outcome.is_err());
        outcome
    }

    async fn range_call(&self, request: pb::RangeRequest) -> Result<pb::RangeResponse, StoreError> {
        let call = |channel| {
            let request = request.clone();
            async move { kv(channel).range(traced(request)).await }
        };
        self.members.repeatable(call).await
    }

    async fn txn_call(&self, request: pb::TxnRequest) -> Result<pb::TxnResponse, StoreError> {
        self.members.once_on(|line| line.writes.clone().txn(&request)).await
    }

    async fn put_call(&self, request: pb::PutRequest) -> Result<pb::PutResponse, StoreError> {
        let call = |channel| {
            let request = request.clone();
            async move { kv(channel).put(request).await }
        };
        self.members.once(call).await
    }
}

fn kv(channel: Channel) -> KvClient<Channel> {
    KvClient::new(channel).max_decoding_message_size(usize::MAX)
}

/// With the trace that the call belongs to.
fn traced<T>(message: T) -> tonic::Request<T> {
    let mut request = tonic::Request::new(message);
    serving::hand_on_trace(request.metadata_mut().as_mut());
    request
}

/// etcd ignores this metadata.
fn with_origin<T>(mut request: tonic::Request<T>) -> tonic::Request<T> {
    let mut origin = MetadataValue::from_bytes(&serving::encoded_origin());
    // Each value is new, and would push the other headers out of HTTP/2's compression table.
    origin.set_sensitive(true);
    request.metadata_mut().insert_bin(balsa_wire::ORIGIN_METADATA, origin);
    request
}

/// A request that a member without a leader refuses instead of letting it wait.
fn wants_leader<T>(message: T) -> tonic::Request<T> {
    let mut request = tonic::Request::new(message);
    request.metadata_mut().insert("hasleader", MetadataValue::from_static("true"));
    request
}

fn stored(kv: KeyValue) -> Stored {
    Stored { bytes: kv.value, revision: kv.mod_revision as u64 }
}

/// First key after all keys with the prefix.
pub fn prefix_end(prefix: &[u8]) -> Vec<u8> {
    let mut end = prefix.to_vec();
    while let Some(last) = end.pop() {
        if last < 0xff {
            end.push(last + 1);
            return end;
        }
    }
    vec![0]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefix_end_is_the_next_prefix() {
        assert_eq!(prefix_end(b"/registry/"), b"/registry0");
        assert_eq!(prefix_end(&[1, 0xff]), [2]);
        assert_eq!(prefix_end(&[0xff]), [0]);
    }
}
