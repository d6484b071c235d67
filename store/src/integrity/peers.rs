//! Asks members for their checksums and scrub results, and answers them.

use futures::future::join_all;
use tokio::time::timeout;
use tonic::{Request, Response, Status};

use crate::consensus::rollback::guard::Guard;
use crate::context::MemberContext;
use crate::limits::COMPARE_TIMEOUT;
use crate::protocol::compare_client::CompareClient;
use crate::protocol::compare_server::Compare;
use crate::protocol::scrub_result::{Outcome, Pending};
use crate::protocol::{Checksum, LogPosition, ScrubResult};

/// The members that count for raft's majority now.
pub(super) fn voters(context: &MemberContext) -> Vec<u64> {
    context.consensus.members().iter().filter(|member| !member.is_learner).map(|member| member.id).collect()
}

/// Each voter's checksum after an entry, if it tells one.
pub(crate) async fn checksums(context: &MemberContext, index: u64) -> Vec<(u64, Option<u32>)> {
    let ask = |id| async move { (id, checksum_of(context, id, index).await.and_then(|answer| answer.value)) };
    join_all(voters(context).into_iter().map(ask)).await
}

/// Returns `None` if the member does not answer.
pub(crate) async fn checksum_of(context: &MemberContext, id: u64, index: u64) -> Option<Checksum> {
    if id == context.member_id {
        return Some(Checksum { value: context.mvcc.checksums().at(index) });
    }
    let mut client = CompareClient::new(context.consensus.member_channel(id)?);
    Some(timeout(COMPARE_TIMEOUT, client.get_checksum(LogPosition { index })).await.ok()?.ok()?.into_inner())
}

/// Returns `None` if the member does not answer.
pub(crate) async fn scrub_of(context: &MemberContext, id: u64, index: u64) -> Option<ScrubResult> {
    if id == context.member_id {
        return Some(own_scrub(context, index));
    }
    let mut client = CompareClient::new(context.consensus.member_channel(id)?);
    Some(timeout(COMPARE_TIMEOUT, client.get_scrub(LogPosition { index })).await.ok()?.ok()?.into_inner())
}

fn own_scrub(context: &MemberContext, index: u64) -> ScrubResult {
    // Raft counts from 0.
    if context.consensus.progress().applied_index + 1 < index {
        return ScrubResult { outcome: Some(Outcome::Pending(Pending {})) };
    }
    ScrubResult { outcome: context.mvcc.scrubs().borrow().results.get(&index).cloned() }
}

pub(crate) struct CompareService {
    pub context: MemberContext,
    pub guard: Guard,
}

#[tonic::async_trait]
impl Compare for CompareService {
    async fn get_checksum(&self, request: Request<LogPosition>) -> Result<Response<Checksum>, Status> {
        self.guard.cleared().await?;
        let index = request.into_inner().index;
        // A member that stays behind has no checksum to tell.
        let _ = timeout(COMPARE_TIMEOUT / 3, self.context.consensus.wait_applied_entry(index)).await;
        Ok(Response::new(Checksum { value: self.context.mvcc.checksums().at(index) }))
    }

    async fn get_scrub(&self, request: Request<LogPosition>) -> Result<Response<ScrubResult>, Status> {
        self.guard.cleared().await?;
        Ok(Response::new(own_scrub(&self.context, request.into_inner().index)))
    }
}
