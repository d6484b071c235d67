//! Lists the store's members for clients that have only a kubeconfig.

use balsa_schema::error::ApiError;
use serde_json::{Value, json};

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
    Ok(json!({ "items": items.collect::<Vec<_>>() }))
}
