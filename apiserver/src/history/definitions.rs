//! Builds the registry of a past moment from the CustomResourceDefinitions of that moment.

use std::sync::Arc;

use balsa_kinds::kinds::Kind;
use balsa_kinds::walk::{items, text};
use balsa_schema::error::ApiError;
use balsa_wire::archive::RangeAtRequest;
use serde_json::Value;
use tokio::sync::Mutex;

use super::moment::Moment;
use super::past;
use super::subjects::stored_kind;
use crate::definitions::definition::compile;
use crate::egress::Egress;
use crate::limits::HISTORY_PAGE_ITEMS;
use crate::pipeline::Api;
use crate::registry::Registry;
use crate::request::{RequestInfo, User};
use crate::sharing::Consumer;
use crate::storage::prefix_end;

#[derive(Default)]
pub(crate) struct PastRegistry {
    /// A client asks about one moment many times. The lock lets only one registry be built at a time.
    last: Mutex<Option<(i64, Arc<Registry>)>>,
    /// A past definition may name a conversion webhook.
    pub egress: Egress,
}

impl PastRegistry {
    /// Returns today's for a built-in resource, and if the archive lacks the definitions of that moment.
    pub async fn load(
        &self,
        api: &Api,
        info: &RequestInfo,
        user: &User,
        moment: &str,
    ) -> Result<Arc<Registry>, ApiError> {
        let today = api.registry.load();
        let is_builtin = today.builtin.lookup(&info.api_group, &info.api_version, &info.resource).is_some();
        if is_builtin || !["/apis", "/openapi/"].iter().any(|start| info.path.starts_with(start)) {
            return Ok(today);
        }
        // The request has no seat of flow control yet, so this bounds how many of one user wait.
        let _waiting = api.flow.capacity().upstreams.take(Consumer::of(user), 1)?;
        let loaded = async {
            let revision = moment.parse::<Moment>()?.resolve(&api.store).await?;
            let mut last = self.last.lock().await;
            if let Some((_, registry)) = last.as_ref().filter(|(known, _)| *known == revision) {
                return Ok(registry.clone());
            }
            let built = api
                .flow
                .capacity()
                .large_work
                .run_if(true, user, build(api, &self.egress, &today, revision))
                .await?;
            Ok::<_, ApiError>(last.insert((revision, Arc::new(built))).1.clone())
        };
        match loaded.await {
            Err(error) if matches!(error.code(), 400 | 410) => Ok(today),
            loaded => loaded,
        }
    }
}

async fn build(api: &Api, egress: &Egress, today: &Registry, revision: i64) -> Result<Registry, ApiError> {
    let kind = stored_kind(api, "customresourcedefinitions.apiextensions.k8s.io")?;
    let start = api.store.key(kind.prefix().unwrap_or_default(), "", "").into_bytes();
    let mut range = RangeAtRequest {
        range_end: prefix_end(&start).into(),
        key: start.into(),
        revision,
        limit: HISTORY_PAGE_ITEMS,
    };
    let mut custom = Vec::new();
    while !range.key.is_empty() {
        let page = api.store.range_at(range.clone()).await?;
        for kv in &page.kvs {
            custom.extend(kinds_of(api, egress, &past::decode(&kind, kv)?.value(), today));
        }
        range.key = page.next_key;
    }
    Ok(Registry::with(custom, Arc::default(), Some(today)))
}

fn kinds_of(api: &Api, egress: &Egress, definition: &Value, today: &Registry) -> Vec<Arc<Kind>> {
    let (group, plural) = (text(definition, "/spec/group"), text(definition, "/spec/names/plural"));
    let is_established = items(definition, "/status/conditions")
        .iter()
        .any(|one| one["type"] == "Established" && one["status"] == "True");
    if !is_established || today.builtin.lookup_resource(group, plural).is_some() {
        return Vec::new();
    }
    // The address and certificate of a past webhook may no longer work.
    if text(definition, "/spec/conversion/strategy") == "Webhook"
        && today.kinds.lookup_resource(group, plural).is_some()
    {
        return today
            .kinds
            .all()
            .iter()
            .filter(|kind| kind.group == group && kind.plural == plural)
            .cloned()
            .collect();
    }
    compile(definition, api.aggregation.routes_to_endpoints, egress)
        .map(|defined| defined.served)
        .unwrap_or_default()
}
