//! Raft's records in the state, for code that reads or writes snapshot files without a running raft.
//!
//! The records are those that apply keeps beside the data: the log id of the last applied entry, and the membership.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::MemberNode;
use super::codec::{self, DecodeError};
use super::types::{LeaderId, LogId, Membership, StoredMembership, Vote};

/// The place of a state in a raft log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Place {
    pub term: u64,
    /// Raft's index, which counts from 0. The state and etcd count from 1.
    pub index: u64,
}

pub fn place(log_id: &Bytes) -> Result<Place, DecodeError> {
    let log_id = codec::decode_log_id(log_id)?;
    Ok(Place { term: log_id.leader_id.term, index: log_id.index })
}

/// The first records of a restored cluster. Its log begins *after* the restored state, so a new member gets a snapshot instead
/// of replaying the log onto an empty state.
pub struct Seed {
    /// The log's purge point, which is also the state's applied position.
    pub(super) log_id: LogId,
    pub log_id_record: Bytes,
    pub membership: Bytes,
    pub(super) vote: Vote,
}

/// The place where the log of such a cluster begins.
pub const SEED_PLACE: Place = Place { term: 1, index: 0 };

pub fn seed(members: BTreeMap<u64, MemberNode>) -> Result<Seed, String> {
    let leader = *members.keys().next().ok_or("a cluster has a member")?;
    let leader_id = LeaderId { term: SEED_PLACE.term, node_id: leader };
    let log_id = LogId { leader_id, index: SEED_PLACE.index };
    let voters = vec![members.keys().copied().collect()];
    let membership = Membership::new(voters, members).map_err(|error| error.to_string())?;
    let stored = StoredMembership::new(Some(log_id), membership);
    // This term had no election. The first real one uses a higher term.
    let vote = Vote { leader_id, committed: false };
    Ok(Seed {
        log_id,
        log_id_record: codec::encode_log_id(&log_id),
        membership: codec::encode_membership(&stored),
        vote,
    })
}
