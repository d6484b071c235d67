//! The three writes, each one guarded Txn.
//!
//! Create: if mod(key)=0 then Put. Update: if mod(key)=rev then Put else Range. Delete: if mod(key)=rev then
//! DeleteRange else Range. Claims add compares (`create(claim)=0`) and puts or deletes to the same Txn, renewals
//! (`mod(key)=rev`) other objects that must change together with the written one.

use balsa_wire::etcd::etcdserverpb as pb;
use balsa_wire::etcd::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use balsa_wire::etcd::etcdserverpb::{request_op::Request, response_op::Response};
use bytes::Bytes;

use super::{Store, StoreError, Stored, stored};
use crate::metrics::Operation;

/// Full etcd keys that live and die with an object.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Claims {
    /// Must not exist; made with these values.
    pub take: Vec<(String, Bytes)>,
    /// Removed.
    pub release: Vec<String>,
    /// Written if they are still what they were.
    pub renew: Vec<Renewal>,
}

/// Another object that changes with the written one.
#[derive(Debug, Clone, PartialEq)]
pub struct Renewal {
    pub key: String,
    /// That the new value is based on.
    pub revision: u64,
    pub value: Bytes,
}

/// The state that a write is based on.
#[derive(Debug, Clone)]
pub struct Guard<'k> {
    pub key: &'k str,
    pub revision: u64,
}

impl Store {
    /// Makes a key that must not exist; returns its revision.
    pub async fn create(
        &self,
        key: &str,
        value: Bytes,
        expires: bool,
        claims: &Claims,
    ) -> Result<u64, StoreError> {
        match self.update(&Guard { key, revision: 0 }, value, expires, claims).await {
            Err(StoreError::Conflict { .. }) => Err(StoreError::Exists),
            other => other,
        }
    }

    /// Replaces the value that was written at the guard's revision.
    pub async fn update(
        &self,
        guard: &Guard<'_>,
        value: Bytes,
        expires: bool,
        claims: &Claims,
    ) -> Result<u64, StoreError> {
        let value = self.at_rest.seal(guard.key, value)?;
        if !expires {
            return self.guarded(guard, put(guard.key, value, 0), claims).await;
        }
        let leases = &self.of_key(guard.key).leases;
        let lease = leases.for_event().await?;
        match self.guarded(guard, put(guard.key, value.clone(), lease), claims).await {
            // The store may have been restored from a time before the lease.
            Err(StoreError::Other(why)) if why.contains("lease not found") => {
                leases.forget().await;
                let lease = leases.for_event().await?;
                self.guarded(guard, put(guard.key, value, lease), claims).await
            }
            other => other,
        }
    }

    /// Removes the key as written at the guard's revision; returns the revision of the deletion.
    pub async fn delete(&self, guard: &Guard<'_>, claims: &Claims) -> Result<u64, StoreError> {
        self.guarded(guard, delete(guard.key), claims).await
    }

    async fn guarded(&self, guard: &Guard<'_>, write: Request, claims: &Claims) -> Result<u64, StoreError> {
        let operation = match &write {
            Request::RequestDeleteRange(_) => Operation::Delete,
            _ if guard.revision == 0 => Operation::Create,
            _ => Operation::Update,
        };
        let mut request = pb::TxnRequest {
            compare: vec![mod_revision_is(guard.key, guard.revision)],
            success: vec![op(write)],
            failure: vec![op(read(guard.key))],
        };
        for (key, value) in &claims.take {
            request.compare.push(mod_revision_is(key, 0));
            request.success.push(op(put(key, self.at_rest.seal(key, value.clone())?, 0)));
            request.failure.push(op(read(key)));
        }
        request.success.extend(claims.release.iter().map(|key| op(delete(key))));
        for Renewal { key, revision, value } in &claims.renew {
            request.compare.push(mod_revision_is(key, *revision));
            request.success.push(op(put(key, self.at_rest.seal(key, value.clone())?, 0)));
        }
        let mut response =
            self.measured(operation, guard.key.as_bytes(), self.of_key(guard.key).txn_call(request)).await?;
        if response.succeeded {
            return Ok(response.header.map_or(0, |header| header.revision as u64));
        }
        for answer in &mut response.responses {
            if let Some(Response::ResponseRange(found)) = &mut answer.response {
                self.at_rest.open(&mut found.kvs).await?;
            }
        }
        Err(why_refused(guard, claims, response))
    }
}

/// Reads the Else branch: the object first, then each claim. If all of these are as they should be, it was a renewal.
fn why_refused(guard: &Guard<'_>, claims: &Claims, response: pb::TxnResponse) -> StoreError {
    let revision = response.header.as_ref().map_or(0, |header| header.revision as u64);
    let mut found = response.responses.into_iter().map(found_value);
    let current = found.next().flatten();
    if current.as_ref().map_or(0, |current| current.revision) != guard.revision {
        return StoreError::Conflict { current };
    }
    let taken = claims.take.iter().zip(found).find(|(_, existing)| existing.is_some());
    match taken {
        Some(((key, _), _)) => StoreError::ClaimTaken { key: key.clone() },
        None if !claims.renew.is_empty() => StoreError::Outdated { revision },
        None => StoreError::Conflict { current },
    }
}

fn found_value(response: pb::ResponseOp) -> Option<Stored> {
    match response.response {
        Some(Response::ResponseRange(mut range)) => range.kvs.pop().map(stored),
        _ => None,
    }
}

fn mod_revision_is(key: &str, revision: u64) -> pb::Compare {
    pb::Compare {
        result: CompareResult::Equal as i32,
        target: CompareTarget::Mod as i32,
        key: key.to_owned().into(),
        target_union: Some(TargetUnion::ModRevision(revision as i64)),
        range_end: Bytes::new(),
    }
}

fn op(request: Request) -> pb::RequestOp {
    pb::RequestOp { request: Some(request) }
}

fn put(key: &str, value: Bytes, lease: i64) -> Request {
    Request::RequestPut(pb::PutRequest { key: key.to_owned().into(), value, lease, ..Default::default() })
}

fn delete(key: &str) -> Request {
    Request::RequestDeleteRange(pb::DeleteRangeRequest { key: key.to_owned().into(), ..Default::default() })
}

fn read(key: &str) -> Request {
    Request::RequestRange(pb::RangeRequest { key: key.to_owned().into(), limit: 1, ..Default::default() })
}
