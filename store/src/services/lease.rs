//! `etcdserverpb.Lease`: grants and revokes go through the log; renewals are answered by the leader alone.
//!
//! A follower passes renewals and questions on to the leader ([`crate::leader_leases`]).

use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use balsa_wire::etcd::etcdserverpb::lease_server::Lease;
use balsa_wire::etcd::etcdserverpb::{
    LeaseGrantRequest, LeaseGrantResponse, LeaseKeepAliveRequest, LeaseKeepAliveResponse, LeaseLeasesRequest,
    LeaseLeasesResponse, LeaseRevokeRequest, LeaseRevokeResponse, LeaseStatus, LeaseTimeToLiveRequest,
    LeaseTimeToLiveResponse,
};
use balsa_wire::store::command::Op;
use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt};
use rand::RngExt;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status, Streaming};

use super::{Answer, Shared};
use crate::apply::Reply;
use crate::auth::Permit;
use crate::authorizer::{Authorizer, Sender};
use crate::context::MemberContext;
use crate::error::Error;
use crate::host;
use crate::leader_leases::LeaderLeases;
use crate::limits::{MAX_LEASE_TTL_SECONDS, RENEWALS_AT_ONCE};
use crate::maintenance::quota::Quota;
use crate::middleware::{need_leader, wording};
use crate::net::credentials::Credentials;

/// Cheap to clone.
#[derive(Clone)]
pub struct LeaseService {
    context: MemberContext,
    authorizer: Authorizer,
    quota: Quota,
    leases: LeaderLeases,
    election_timeout: Duration,
    shutdown: CancellationToken,
}

impl LeaseService {
    pub fn new(shared: &Shared) -> Self {
        let Shared { context, authorizer, quota, leases, election_timeout, shutdown, .. } = shared.clone();
        LeaseService { context, authorizer, quota, leases, election_timeout, shutdown }
    }

    /// A renewal keeps keys alive, so it needs the permission to write them.
    async fn admit_renewal(&self, credentials: &Credentials, id: i64) -> Result<(), Error> {
        if self.authorizer.is_open() {
            return Ok(());
        }
        let lessor = &self.leases.lessor;
        let caller = self.authorizer.admit(credentials, |permit| {
            permit.user()?;
            permit.lease_write(id, lessor)
        });
        // Boxed, so that the future of each renewal stays small.
        Box::pin(caller).await.map(|_| ())
    }

    /// Tries until the request timeout: asking twice renews twice, which does no harm.
    async fn renew(&self, id: i64) -> Result<LeaseKeepAliveResponse, Error> {
        let attempts = async {
            loop {
                match self.try_renew(id).await {
                    Err(error) if error != Error::Stopped => self.wait_for_news().await?,
                    result => return result,
                }
            }
        };
        tokio::time::timeout(self.context.consensus.request_timeout(), attempts)
            .await
            .unwrap_or(Err(Error::Timeout))
    }

    /// Renews here if this member leads, and asks the leader otherwise.
    async fn try_renew(&self, id: i64) -> Result<LeaseKeepAliveResponse, Error> {
        if self.context.consensus.leadership().is_leader {
            return self.leases.keep_alive(id).await;
        }
        let mut client = self.context.consensus.leader_client().ok_or(Error::NoLeader)?;
        let response = Box::pin(client.lease_keep_alive(LeaseKeepAliveRequest { id })).await;
        response
            .map(Response::into_inner)
            .map_err(|status| Error::from_status(&status).unwrap_or(Error::NoLeader))
    }

    async fn time_to_live(&self, request: LeaseTimeToLiveRequest) -> Result<LeaseTimeToLiveResponse, Error> {
        let attempts = async {
            loop {
                match self.try_time_to_live(request).await {
                    Err(error) if error != Error::Stopped => self.wait_for_news().await?,
                    result => return result,
                }
            }
        };
        tokio::time::timeout(self.context.consensus.request_timeout(), attempts)
            .await
            .unwrap_or(Err(Error::Timeout))
    }

    async fn try_time_to_live(
        &self,
        request: LeaseTimeToLiveRequest,
    ) -> Result<LeaseTimeToLiveResponse, Error> {
        if self.context.consensus.leadership().is_leader {
            return self.leases.time_to_live(request).await;
        }
        let mut client = self.context.consensus.leader_client().ok_or(Error::NoLeader)?;
        let response = client.lease_time_to_live(request).await;
        response
            .map(Response::into_inner)
            .map_err(|status| Error::from_status(&status).unwrap_or(Error::NoLeader))
    }

    /// Waits until the leadership changes, for a tenth of an election timeout at most.
    async fn wait_for_news(&self) -> Result<(), Error> {
        let mut leadership = self.context.consensus.watch_leadership();
        leadership.mark_unchanged();
        Ok(leadership.changed_within(self.election_timeout / 10).await?)
    }

    async fn answer_renewal(
        &self,
        credentials: &Credentials,
        request: Result<LeaseKeepAliveRequest, Status>,
    ) -> Result<LeaseKeepAliveResponse, Status> {
        let LeaseKeepAliveRequest { id } = request.map_err(wording::reworded_status)?;
        self.admit_renewal(credentials, id).await?;
        let mut response = self.renew(id).await?;
        self.context.fill(&mut response.header);
        Ok(response)
    }
}

#[tonic::async_trait]
impl Lease for LeaseService {
    type LeaseKeepAliveStream = BoxStream<'static, Result<LeaseKeepAliveResponse, Status>>;

    async fn lease_grant(&self, request: Request<LeaseGrantRequest>) -> Answer<LeaseGrantResponse> {
        let credentials = Credentials::of(&request);
        let mut request = request.into_inner();
        if request.ttl > MAX_LEASE_TTL_SECONDS {
            return Err(Error::LeaseTtlTooLarge.into());
        }
        while request.id == 0 {
            request.id = host::chance().random::<i64>() & i64::MAX;
        }
        let grant = Op::LeaseGrant(request);
        self.quota.admit(&grant).await?;
        match self.authorizer.propose(&credentials, grant).await? {
            Reply::LeaseGrant(mut response) => {
                self.context.fill(&mut response.header);
                Ok(Response::new(response))
            }
            other => panic!("apply answered a lease grant with {other:?}"),
        }
    }

    async fn lease_revoke(&self, request: Request<LeaseRevokeRequest>) -> Answer<LeaseRevokeResponse> {
        let sender = Sender::of(&request)?;
        match self.authorizer.propose_write(&sender, Op::LeaseRevoke(request.into_inner())).await? {
            Reply::LeaseRevoke(mut response) => {
                self.context.fill(&mut response.header);
                Ok(Response::new(response))
            }
            other => panic!("apply answered a lease revoke with {other:?}"),
        }
    }

    /// Answers in the order of the requests. A client has all its leases on one stream, so the renewals that wait there share a
    /// round of the leader. The connection polls the stream itself.
    async fn lease_keep_alive(
        &self,
        request: Request<Streaming<LeaseKeepAliveRequest>>,
    ) -> Answer<Self::LeaseKeepAliveStream> {
        let wanted = need_leader::wants_leader(request.metadata().as_ref());
        let lost = need_leader::lost(wanted, self.context.consensus.clone(), self.election_timeout);
        let shutdown = self.shutdown.clone();
        let cut_off = async move {
            shutdown.run_until_cancelled(lost).await.map_or(Error::Stopped, |()| Error::NoLeader)
        };
        let caller = Arc::new((self.clone(), Credentials::of(&request)));
        let renewals = request.into_inner().map(move |request| {
            let caller = caller.clone();
            async move { caller.0.answer_renewal(&caller.1, request).await }
        });
        Ok(Response::new(until_error(renewals.buffered(RENEWALS_AT_ONCE).boxed(), cut_off.boxed())))
    }

    async fn lease_time_to_live(
        &self,
        request: Request<LeaseTimeToLiveRequest>,
    ) -> Answer<LeaseTimeToLiveResponse> {
        let credentials = Credentials::of(&request);
        self.authorizer.admit_user(&credentials).await?;
        let mut response = self.time_to_live(request.into_inner()).await?;
        // The keys in the answer are those to ask about: the leader may know of more than this member does.
        let readable = |permit: Permit<'_>| {
            permit
                .root()
                .or_else(|_| response.keys.iter().try_for_each(|key| permit.read(key, &Bytes::new())))
        };
        self.authorizer.admit(&credentials, readable).await?;
        self.context.fill(&mut response.header);
        Ok(Response::new(response))
    }

    async fn lease_leases(&self, request: Request<LeaseLeasesRequest>) -> Answer<LeaseLeasesResponse> {
        self.context.consensus.read_barrier().await?;
        let credentials = Credentials::of(&request);
        self.authorizer.admit_user(&credentials).await?;
        let lessor = &self.leases.lessor;
        let ids = lessor.leases();
        let readable = |permit: Permit<'_>| ids.iter().try_for_each(|id| permit.lease_read(*id, lessor));
        self.authorizer.admit(&credentials, readable).await?;
        let leases = ids.into_iter().map(|id| LeaseStatus { id }).collect();
        Ok(Response::new(LeaseLeasesResponse { header: Some(self.context.header()), leases }))
    }
}

/// Ends the stream with its own first error, or with that of `cut_off` once it has nothing ready.
fn until_error<T: 'static>(
    mut answers: BoxStream<'static, Result<T, Status>>,
    mut cut_off: BoxFuture<'static, Error>,
) -> BoxStream<'static, Result<T, Status>> {
    let mut has_ended = false;
    let next = move |cx: &mut Context<'_>| {
        if has_ended {
            return Poll::Ready(None);
        }
        let answer = match answers.poll_next_unpin(cx) {
            Poll::Ready(answer) => answer,
            Poll::Pending => Some(Err(ready!(cut_off.poll_unpin(cx)).into())),
        };
        has_ended = !matches!(answer, Some(Ok(_)));
        Poll::Ready(answer)
    };
    futures::stream::poll_fn(next).boxed()
}
