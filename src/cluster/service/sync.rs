//! `sync`: stores a machine's report, and answers with its view once that differs from the one it knows.

use std::time::Duration;

use balsa_apiserver::request::User;
use balsa_schema::error::ApiError;
use sha2::{Digest, Sha256};

use super::roster::Roster;
use super::{Service, conflict, refused, removed, unavailable};
use crate::cluster::machines::protocol::{SyncRequest, SyncResponse};
use crate::cluster::machines::{Identity, Record};

/// An unchanged view is returned after this long.
const HOLD: Duration = Duration::from_secs(30);
/// A control plane's report has about 4 KiB.
const REPORT_BYTES: usize = 32 * 1024;

pub(super) async fn answer(
    service: &Service,
    user: &User,
    request: SyncRequest,
) -> Result<SyncResponse, ApiError> {
    let epoch = service.settings.state.cluster.epoch;
    if request.epoch > epoch {
        return Err(refused("this control plane is from before the cluster was restored: join it again"));
    }
    if request.epoch < epoch && Identity::of_user(user).is_some_and(|caller| caller.role.is_privileged()) {
        return Err(refused("the cluster was restored from a backup: join again with a new token"));
    }
    let record = service.caller(user).await?;
    if let Some(report) = request.report.filter(|report| *report != record.report) {
        if serde_json::to_vec(&report).map_err(ApiError::internal)?.len() > REPORT_BYTES {
            return Err(ApiError::request_entity_too_large(REPORT_BYTES));
        }
        let changed = Record { report, ..record.clone() };
        service.records.put(&changed).await.map_err(unavailable)?.ok_or_else(conflict)?;
    }
    let mut roster = service.roster.subscribe();
    let is_news = |roster: &Roster| {
        !respond(roster, &record, epoch).is_ok_and(|response| Some(response.digest) == request.known)
    };
    drop(tokio::time::timeout(HOLD, roster.wait_for(is_news)).await);
    respond(&roster.borrow(), &record, epoch)
}

fn respond(roster: &Roster, record: &Record, epoch: u64) -> Result<SyncResponse, ApiError> {
    let newest = roster.newest(record);
    if newest.is_removed || newest.identity.uid != record.identity.uid {
        return Err(removed(&record.identity.name));
    }
    if !roster.is_complete() {
        return Err(unavailable("the records of the control planes are missing"));
    }
    let view = roster.view(record, epoch);
    let digest = format!("{:x}", Sha256::digest(serde_json::to_vec(&view).map_err(ApiError::internal)?));
    Ok(SyncResponse { view, digest })
}
