//! `balsa.store.v2.Admin`: starts a scrub, collects its results, and trims the archive.

use balsa_wire::archive::StatusResponse;
use futures::future::join_all;
use tonic::{Request, Response, Status};

use super::archive::ArchiveService;
use super::{Answer, Shared};
use crate::cluster::level::INTEGRITY;
use crate::context::MemberContext;
use crate::integrity::{peers, schedule};
use crate::net::credentials::Credentials;
use crate::protocol::admin_server::Admin;
use crate::protocol::scrub_results::Member;
use crate::protocol::{LogPosition, Scrub, ScrubResults, StartScrubRequest, TrimArchiveRequest};

pub struct AdminService {
    context: MemberContext,
    archive: ArchiveService,
}

impl AdminService {
    pub fn new(shared: &Shared) -> Self {
        Self { context: shared.context.clone(), archive: ArchiveService::new(shared) }
    }
}

#[tonic::async_trait]
impl Admin for AdminService {
    async fn start_scrub(&self, _: Request<StartScrubRequest>) -> Answer<LogPosition> {
        if self.context.current_level().await? < INTEGRITY {
            return Err(Status::failed_precondition(format!(
                "a scrub needs cluster version {INTEGRITY}: start every member at least once, and finish the upgrade of all members"
            )));
        }
        schedule::start(&self.context, Scrub { is_urgent: true }).await?;
        let index = self.context.mvcc.scrubs().borrow().results.last_key_value().map(|(index, _)| *index);
        let index = index.ok_or_else(|| Status::unavailable("this member skipped the scrub: try again"))?;
        Ok(Response::new(LogPosition { index }))
    }

    async fn get_scrubs(&self, request: Request<LogPosition>) -> Answer<ScrubResults> {
        let index = request.into_inner().index;
        let records: Vec<_> = self.context.mvcc.members().iter().cloned().collect();
        let members = records.into_iter().map(|record| async move {
            let result = peers::scrub_of(&self.context, record.member_id, index).await;
            Member { id: record.member_id, name: record.name, result }
        });
        Ok(Response::new(ScrubResults { members: join_all(members).await }))
    }

    async fn trim_archive(&self, request: Request<TrimArchiveRequest>) -> Answer<StatusResponse> {
        self.archive.trim(&Credentials::of(&request), request.get_ref().revision).await
    }
}
