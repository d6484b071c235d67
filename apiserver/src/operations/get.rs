//! Get: from the store when the answer must be current, from the cache when the client is content with less.

use std::sync::Arc;

use balsa_schema::error::ApiError;

use crate::cache::ApiObject;
use crate::conversion;
use crate::pipeline::{Api, Target};

/// `resource_version`: None asks for the newest state, Some(n) for any state not older than n.
pub async fn get(
    api: &Api,
    target: &Target,
    resource_version: Option<u64>,
) -> Result<Arc<ApiObject>, ApiError> {
    if target.kind.is("", "componentstatuses") {
        return Box::pin(super::component_status::get(api, target)).await;
    }
    let Some(at_least) = resource_version else {
        return conversion::in_version(&api.cache, &target.kind, api.read_object(target).await?).await;
    };
    let resource = api.cache.resource(&target.kind).ok_or_else(ApiError::method_not_allowed)?;
    api.cache.of(&target.kind).wait_for(at_least).await?;
    let snapshot = resource.current();
    match snapshot.get(&target.namespace, &target.name) {
        Some(object) => conversion::in_version(&api.cache, &target.kind, object).await,
        // What cannot be read is not absent.
        None => snapshot.complete().and(Err(target.not_found())),
    }
}
