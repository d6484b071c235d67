//! ResourceQuota: what a namespace may have of everything, never exceeded by requests that come at the same time.
//!
//! A write that adds to what a quota counts also writes the quota, in one transaction that is guarded by the quota's
//! revision R. So such writes have an order, and between R and the transaction nothing was added. What is used is added up
//! from the cache once it has seen R, and so all that was added before. What was removed meanwhile may still be counted,
//! and a refusal is only believed when the cache is as new as the store. Hence `used ≤ hard`, whoever writes:
//!
//! ```text
//! a: quota at 7, 4 of 5 pods │ b: quota at 7, 4 of 5 pods
//! a: pod + quota if 7 → 8    │ b: pod + quota if 7 → refused: it is at 8
//!                            │ b: waits until the cache has seen 8, finds 5 of 5 pods: exceeded
//! ```
//! Nothing relies on the status, which is for people: the resourcequota controller completes it, and gives back what is gone.
//! Not promised: that a quota holds for writes that began before the cache had seen it. Leases in a store of their own cannot share
//! the transaction, so their quota is exact only among the writes of one API server.

mod devices;
mod limited;
mod plan;

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use balsa_kinds::kinds::{self, Kind};
use balsa_machinery::quota::is_terminating;
use balsa_schema::canonicalize;
use balsa_schema::error::ApiError;
use jiff::Timestamp;
use parking_lot::Mutex;
use serde_json::Value;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use self::plan::{Cluster, Memory, plan, quotas};
use super::AdmissionConfig;
use crate::cache::{Cache, Reader, encode};
use crate::limits;
use crate::storage::{Renewal, Store};

pub(super) use self::limited::Limited;

/// A write that may add to what quotas count.
pub struct Write<'a> {
    pub kind: &'a Kind,
    pub subresource: &'a str,
    pub namespace: &'a str,
    pub name: &'a str,
    /// In stored form, complete.
    pub new: &'a Value,
    pub old: Option<&'a Value>,
    pub dry_run: bool,
}

/// Shared by all requests.
pub struct Quotas {
    store: Store,
    cache: Cache,
    lanes: Mutex<HashMap<String, Arc<Lane>>>,
}

/// One write after the other in a namespace, as they would only disturb each other.
struct Lane {
    turn: Arc<Semaphore>,
    /// The cache must have seen this revision before usage is added up.
    settled: AtomicU64,
    memory: Mutex<Memory>,
}

/// Room that was found. Hold it until the write is done.
#[derive(Default)]
pub struct Charge {
    /// To be written in the same transaction.
    pub renewals: Vec<Renewal>,
    lane: Option<(Arc<Lane>, OwnedSemaphorePermit)>,
    /// The turn of a write to another store, whose revision must not settle the lane.
    _turn: Option<OwnedSemaphorePermit>,
}

impl Charge {
    /// The write was done at this revision, or was refused because of what happened at it.
    pub fn settle(&self, revision: u64) {
        if let Some((lane, _)) = &self.lane {
            lane.settled.store(revision, Ordering::Relaxed);
        }
    }
}

impl Quotas {
    pub fn new(store: Store, cache: Cache) -> Quotas {
        Quotas { store, cache, lanes: Mutex::default() }
    }

    /// Refuses a write that uses one of the `limitedResources` without a quota for it.
    pub async fn require_cover(&self, config: &AdmissionConfig, write: &Write<'_>) -> Result<(), ApiError> {
        if !config.limited.concerns(write) || !may_grow(write) {
            return Ok(());
        }
        let cluster = Cluster { reader: &self.cache, namespace: write.namespace, now: Timestamp::now() };
        if config.limited.check(&cluster, write).is_ok() {
            return Ok(());
        }
        // The quota may have been created a moment ago.
        catch_up(&self.cache, &self.store).await?;
        config.limited.check(&cluster, write)
    }

    /// Finds room in all quotas, or says which is exceeded.
    pub async fn charge(&self, write: &Write<'_>) -> Result<Charge, ApiError> {
        if !may_grow(write) || !self.has_quotas(write.namespace) {
            return Ok(Charge::default());
        }
        let lane = self.lane(write.namespace);
        let turn = tokio::time::timeout(limits::QUOTA_TIMEOUT, lane.turn.clone().acquire_owned())
            .await
            .map_err(|_| ApiError::internal("resource quota evaluation timed out"))?
            .map_err(ApiError::internal)?;
        // A store that was restored from a snapshot may never come to that revision.
        if self.cache.wait_for(lane.settled.load(Ordering::Relaxed)).await.is_err() {
            catch_up(&self.cache, &self.store).await?;
        }
        let is_elsewhere = self.store.is_overridden(write.kind);
        if is_elsewhere {
            catch_up(self.cache.of(write.kind), self.store.of(write.kind)).await?;
        }
        let renewals = match self.plan(&lane, write).await {
            Err(error) if error.code() == 403 => {
                catch_up(&self.cache, &self.store).await?;
                self.plan(&lane, write).await?
            }
            outcome => outcome?,
        };
        if renewals.is_empty() || write.dry_run {
            return Ok(Charge::default());
        }
        if is_elsewhere {
            return Ok(Charge { _turn: Some(turn), ..Charge::default() });
        }
        Ok(Charge { renewals, lane: Some((lane, turn)), _turn: None })
    }

    async fn plan(&self, lane: &Lane, write: &Write<'_>) -> Result<Vec<Renewal>, ApiError> {
        let cluster = Cluster { reader: &self.cache, namespace: write.namespace, now: Timestamp::now() };
        // First the quotas, then what they count: the other way round something might be missing.
        let quotas = quotas(&cluster)?;
        let newest = quotas.iter().map(|quota| quota.revision).max().unwrap_or(0);
        self.cache.wait_for(newest).await?;
        let renewed = plan(&cluster, &quotas, &mut lane.memory.lock(), write)?;
        let kind = kinds::lookup_resource("", "resourcequotas").ok_or_else(ApiError::unknown_resource)?;
        let prefix = kind.prefix().unwrap_or_default();
        let renewal = |mut quota: plan::Renewed| {
            canonicalize(kind, &mut quota.object);
            Renewal {
                key: self.store.key(prefix, write.namespace, &quota.name),
                revision: quota.revision,
                value: encode::stored(&quota.object),
            }
        };
        Ok(renewed.into_iter().map(renewal).collect())
    }

    /// One that cannot be read counts: it is an error further on.
    fn has_quotas(&self, namespace: &str) -> bool {
        let kind = kinds::lookup_resource("", "resourcequotas");
        kind.is_some_and(|kind| {
            !self.cache.objects(kind, namespace).is_empty() || self.cache.complete(kind).is_err()
        })
    }

    fn lane(&self, namespace: &str) -> Arc<Lane> {
        let mut lanes = self.lanes.lock();
        if let Some(lane) = lanes.get(namespace) {
            return lane.clone();
        }
        // Those of namespaces that have no quotas any more go when another one comes.
        lanes.retain(|namespace, lane| Arc::strong_count(lane) > 1 || self.has_quotas(namespace));
        let lane = Arc::new(Lane {
            turn: Arc::new(Semaphore::new(1)),
            settled: AtomicU64::new(0),
            memory: Mutex::default(),
        });
        lanes.insert(namespace.to_owned(), lane.clone());
        lane
    }
}

/// Returns once the cache is as new as the store.
async fn catch_up(cache: &Cache, store: &Store) -> Result<(), ApiError> {
    let seen = cache.revision();
    let now = store.current_revision().await.map_err(|error| ApiError::internal(error.to_string()))?;
    cache.follow(seen, now).await
}

/// New objects do, and of changes only some. Events come and go, and questions are never stored.
fn may_grow(write: &Write<'_>) -> bool {
    let kind = write.kind;
    if !kind.namespaced || kind.prefix().is_none() || &*kind.plural == "events" {
        return false;
    }
    let Some(old) = write.old else { return true };
    match (&*kind.group, &*kind.plural, write.subresource) {
        ("", "pods", "") => is_terminating(old) != is_terminating(write.new),
        ("", "pods", "resize") | ("", "services" | "persistentvolumeclaims", "") => true,
        _ => false,
    }
}

#[cfg(test)]
mod quota_test;
