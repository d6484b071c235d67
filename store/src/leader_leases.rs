//! Renews leases and reports their remaining time, on the leader.
//!
//! The leader asks a majority whether it still leads before it answers: a deposed leader must not renew a lease (etcd #15247).

use balsa_wire::etcd::etcdserverpb::{
    LeaseKeepAliveResponse, LeaseTimeToLiveRequest, LeaseTimeToLiveResponse,
};

use crate::context::MemberContext;
use crate::error::Error;
use crate::lease::{Lessor, NotPrimary};
use crate::limits::LEASE_APPLIED_WAIT;

/// Answers the leader's clients and the other members about leases. Cheap to clone.
#[derive(Clone)]
pub struct LeaderLeases {
    pub context: MemberContext,
    pub lessor: Lessor,
}

impl LeaderLeases {
    /// A lease that is gone is not an error: its time to live is 0.
    pub async fn keep_alive(&self, id: i64) -> Result<LeaseKeepAliveResponse, Error> {
        self.context.consensus.confirm_leadership(LEASE_APPLIED_WAIT).await?;
        // The caller asks again while this member cannot tell: around an election, or before a revocation is applied.
        let ttl = self.lessor.answer_renewal(id).map_err(|NotPrimary| Error::NotLeader)?;
        self.context.mvcc.counts().lease_renewals.add(u64::from(ttl > 0));
        Ok(LeaseKeepAliveResponse { header: Some(self.context.header()), id, ttl })
    }

    /// A lease that is gone is not an error: its time to live is -1.
    pub async fn time_to_live(
        &self,
        request: LeaseTimeToLiveRequest,
    ) -> Result<LeaseTimeToLiveResponse, Error> {
        self.context.consensus.confirm_leadership(LEASE_APPLIED_WAIT).await?;
        let LeaseTimeToLiveRequest { id, keys } = request;
        let header = Some(self.context.header());
        Ok(match self.lessor.time_to_live(id, keys) {
            None => LeaseTimeToLiveResponse { header, id, ttl: -1, granted_ttl: 0, keys: Vec::new() },
            Some(lease) => LeaseTimeToLiveResponse {
                header,
                id,
                ttl: lease.remaining_seconds,
                granted_ttl: lease.granted_seconds,
                keys: lease.keys,
            },
        })
    }
}
