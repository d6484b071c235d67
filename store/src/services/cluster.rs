//! `etcdserverpb.Cluster`: lists and changes the members.
//!
//! The leader judges and makes a change ([`LeaderMembers`]); another member passes it on.

use std::time::Duration;

use balsa_wire::etcd::etcdserverpb::cluster_server::Cluster;
use balsa_wire::etcd::etcdserverpb::{
    AlarmMember, AlarmType, Member, MemberAddRequest, MemberAddResponse, MemberListRequest,
    MemberListResponse, MemberPromoteRequest, MemberPromoteResponse, MemberRemoveRequest,
    MemberRemoveResponse, MemberUpdateRequest, MemberUpdateResponse, ResponseHeader,
};
use balsa_wire::store::MemberRecord;
use tonic::{Request, Response, Status};

use super::{Answer, Shared};
use crate::config::parse_urls;
use crate::context::MemberContext;
use crate::error::Error;
use crate::membership::{Change, LeaderMembers};

pub struct ClusterService {
    context: MemberContext,
    members: LeaderMembers,
    election_timeout: Duration,
}

impl ClusterService {
    pub fn new(shared: &Shared) -> Self {
        let Shared { context, members, election_timeout, .. } = shared.clone();
        ClusterService { context, members, election_timeout }
    }

    fn header(&self) -> Option<ResponseHeader> {
        Some(self.context.header_without_revision())
    }

    /// Tries until the request timeout while it is certain that nothing was done.
    async fn change(&self, change: Change) -> Result<Vec<MemberRecord>, Error> {
        let attempts = async {
            loop {
                match self.try_change(&change).await {
                    Err(Error::NotLeader | Error::NoLeader) => self.wait_for_news().await?,
                    result => return result,
                }
            }
        };
        let patience = self.context.consensus.request_timeout();
        tokio::time::timeout(patience, attempts).await.unwrap_or(Err(Error::Timeout))
    }

    /// Answers only once the member can be stopped without costing the majority. So does a retry, which finds no such member.
    async fn remove(&self, id: u64) -> Result<Vec<MemberRecord>, Error> {
        let outcome = self.change(Change::Remove(id)).await;
        let is_removed = match outcome {
            Ok(_) => true,
            Err(Error::MemberNotFound) => {
                self.context.consensus.read_barrier().await?;
                self.context.mvcc.members().is_removed(id)
            }
            Err(_) => false,
        };
        if is_removed {
            let patience = self.context.consensus.request_timeout();
            tokio::time::timeout(patience, self.until_not_needed(id)).await.unwrap_or(Err(Error::Timeout))?;
        }
        outcome
    }

    async fn until_not_needed(&self, id: u64) -> Result<(), Error> {
        let MemberContext { consensus, mvcc, member_id, .. } = &self.context;
        // A member that lags may not have heard of `id` at all. The removed one itself may never apply its removal.
        if id != *member_id {
            mvcc.watch_members().wait_for(|table| table.is_removed(id)).await?;
        }
        let mut applied = consensus.watch_applied();
        while consensus.may_need(id) {
            applied.changed_within(self.election_timeout / 10).await?;
        }
        Ok(())
    }

    async fn try_change(&self, change: &Change) -> Result<Vec<MemberRecord>, Error> {
        if self.context.consensus.leadership().is_leader {
            return self.members.change(change.clone()).await;
        }
        let mut client = self.context.consensus.leader_client().ok_or(Error::NoLeader)?;
        let response = client.change_members(change.to_wire()).await;
        response
            .map(|response| response.into_inner().members)
            .map_err(|status| Error::from_status(&status).unwrap_or(Error::TimeoutDueToConnectionLost))
    }

    /// Until leadership changes, or for a moment.
    async fn wait_for_news(&self) -> Result<(), Error> {
        let mut leadership = self.context.consensus.watch_leadership();
        leadership.mark_unchanged();
        Ok(leadership.changed_within(self.election_timeout / 10).await?)
    }
}

fn member(record: MemberRecord) -> Member {
    Member {
        id: record.member_id,
        name: record.name,
        peer_ur_ls: record.peer_urls,
        client_ur_ls: record.client_urls,
        is_learner: record.is_learner,
    }
}

fn members(records: Vec<MemberRecord>) -> Vec<Member> {
    records.into_iter().map(member).collect()
}

/// Sorted, as etcd keeps them.
fn peer_urls(urls: &[String]) -> Result<Vec<String>, Error> {
    let urls = parse_urls("peer-urls", &urls.join(",")).map_err(|_| Error::MemberBadUrls)?;
    let mut urls: Vec<String> = urls.iter().map(ToString::to_string).collect();
    urls.sort();
    Ok(urls)
}

#[tonic::async_trait]
impl Cluster for ClusterService {
    async fn member_list(&self, request: Request<MemberListRequest>) -> Answer<MemberListResponse> {
        if request.into_inner().linearizable {
            self.context.consensus.read_barrier().await?;
        }
        let members = self.context.mvcc.members().iter().cloned().map(member).collect();
        Ok(Response::new(MemberListResponse { header: self.header(), members }))
    }

    async fn member_add(&self, request: Request<MemberAddRequest>) -> Answer<MemberAddResponse> {
        let MemberAddRequest { peer_ur_ls, is_learner } = request.into_inner();
        let peer_urls = peer_urls(&peer_ur_ls)?;
        // The copy would give the leader's data a majority, which then quarantines a member that may be right.
        if self.context.mvcc.alarms().contains(AlarmMember { member_id: 0, alarm: AlarmType::Corrupt.into() })
        {
            return Err(Status::failed_precondition(
                "the members hold different data, and a new member would copy the leader's: remove all members whose data is wrong, and run `alarm disarm` first",
            ));
        }
        let change = Change::Add { peer_urls: peer_urls.clone(), is_learner };
        let members = members(self.change(change).await?);
        let added = members.iter().find(|member| member.peer_ur_ls == peer_urls).cloned();
        Ok(Response::new(MemberAddResponse { header: self.header(), member: added, members }))
    }

    async fn member_remove(&self, request: Request<MemberRemoveRequest>) -> Answer<MemberRemoveResponse> {
        let members = members(self.remove(request.into_inner().id).await?);
        Ok(Response::new(MemberRemoveResponse { header: self.header(), members }))
    }

    async fn member_update(&self, request: Request<MemberUpdateRequest>) -> Answer<MemberUpdateResponse> {
        let MemberUpdateRequest { id, peer_ur_ls } = request.into_inner();
        let change = Change::Update { id, peer_urls: peer_urls(&peer_ur_ls)? };
        let members = members(self.change(change).await?);
        Ok(Response::new(MemberUpdateResponse { header: self.header(), members }))
    }

    async fn member_promote(&self, request: Request<MemberPromoteRequest>) -> Answer<MemberPromoteResponse> {
        let members = members(self.change(Change::Promote(request.into_inner().id)).await?);
        self.context.consensus.metrics().promotions.inc();
        Ok(Response::new(MemberPromoteResponse { header: self.header(), members }))
    }
}
