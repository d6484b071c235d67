//! Lists the store's members and elections for clients that have only a kubeconfig.

use balsa_schema::error::ApiError;
use balsa_wire::archive::Election;
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::limits::MEMBER_STATUS_TIMEOUT;
use crate::pipeline::Api;
use crate::storage::ArchiveError;

pub(super) async fn list(api: &Api) -> Result<Value, ApiError> {
    let members = api.store.overview().await.map_err(ArchiveError::from)?;
    let items = members.into_iter().map(|(member, status)| {
        let status = status.map(|status| {
            json!({
                "isLeader": status.leader == member.id, "term": status.raft_term, "committed": status.raft_index,
                "applied": status.raft_applied_index, "bytes": status.db_size, "version": status.version, "errors": status.errors,
            })
        });
        json!({ "id": format!("{:x}", member.id), "name": member.name, "isLearner": member.is_learner, "status": status })
    });
    // Reading the archive needs a majority, and the members are of most interest without one.
    let status = tokio::time::timeout(MEMBER_STATUS_TIMEOUT, api.store.archive_status(None)).await;
    let elections = status.ok().and_then(|status| status.ok()?.policy).map(|policy| {
let shown = |one: &Election| json!({ "term": one.term, "leader": format!("{:x}", one.leader), "time": Timestamp::from_millisecond(one.unix_ms).ok() });
policy.elections.iter().rev().map(shown).collect::<Vec<_>>()
});
    Ok(json!({ "items": items.collect::<Vec<_>>(), "elections": elections }))
}
