//! LeaseGrant: a new lease. The proposer picked the id; time starts on the leader.
//!
//! How short a lease may be depends on the election timeout, which is a flag of each member. The leader decides it before the
//! command goes into the log ([`decide`]), so that members with other flags store the same. Entries of level 0 may be of a leader that
//! did not, and are applied as its program applied them: each member by its own flag, which must be the same everywhere.

use balsa_wire::etcd::etcdserverpb::{LeaseGrantRequest, LeaseGrantResponse};

use super::command::Core;
use crate::backend::Column;
use crate::cluster::level::LEADER_DECIDES_TTL;
use crate::error::Error;
use crate::lease::Terms;
use crate::limits::MAX_LEASE_TTL_SECONDS;
use crate::mvcc::codec;
use crate::mvcc::range::header;
use crate::mvcc::read::ReadError;

/// The leader's part: what stands in the command afterwards is what all members store.
pub fn decide(request: &mut LeaseGrantRequest, shortest_ttl_seconds: i64) {
    request.ttl = request.ttl.max(shortest_ttl_seconds);
}

pub fn apply(core: &mut Core, request: &LeaseGrantRequest) -> Result<LeaseGrantResponse, ReadError> {
    if request.id == 0 {
        return Err(Error::LeaseNotFound.into());
    }
    if request.ttl > MAX_LEASE_TTL_SECONDS {
        return Err(Error::LeaseTtlTooLarge.into());
    }
    if core.lessor.contains(request.id) {
        return Err(Error::LeaseExist.into());
    }
    let is_decided = core.batch_level >= LEADER_DECIDES_TTL;
    let shortest = if is_decided { 1 } else { core.options.min_lease_ttl_seconds };
    let terms = Terms { ttl_seconds: request.ttl.max(shortest), remaining_seconds: 0 };
    core.writer.batch().put(Column::Lease, codec::lease_key(request.id), terms.encode());
    core.lessor.granted(request.id, terms);
    let header = Some(header(core.writer.revision()));
    Ok(LeaseGrantResponse { header, id: request.id, ttl: terms.ttl_seconds, error: String::new() })
}
