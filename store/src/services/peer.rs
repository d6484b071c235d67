//! The part of `balsa.store.v1.Peer` that is not about the log: hashes, leases and changes of the membership.

use balsa_wire::etcd::etcdserverpb::{
    HashKvResponse, LeaseKeepAliveResponse, LeaseTimeToLiveRequest, LeaseTimeToLiveResponse,
};
use balsa_wire::store::{ChangeMembersRequest, MemberRecords};
use tonic::Status;

use super::Shared;
use crate::consensus::peer_service::Forwarded;
use crate::error::Error;
use crate::maintenance::hash;
use crate::membership::Change;

#[tonic::async_trait]
impl Forwarded for Shared {
    async fn hash_kv(&self, revision: i64) -> Result<HashKvResponse, Error> {
        hash::answer(&self.context, revision).await
    }

    async fn keep_alive(&self, lease: i64) -> Result<LeaseKeepAliveResponse, Error> {
        self.leases.keep_alive(lease).await
    }

    async fn time_to_live(&self, request: LeaseTimeToLiveRequest) -> Result<LeaseTimeToLiveResponse, Error> {
        self.leases.time_to_live(request).await
    }

    async fn change_members(&self, request: ChangeMembersRequest) -> Result<MemberRecords, Status> {
        let change = Change::from_wire(request)
            .ok_or_else(|| Status::invalid_argument("the change is of another version"))?;
        Ok(MemberRecords { members: self.members.change(change).await? })
    }
}
