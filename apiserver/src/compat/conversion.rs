//! The released conversions between the versions of a custom resource.

use std::sync::Arc;

use balsa_kinds::kinds::Kind;
use balsa_schema::error::ApiError;

use super::cache::{CachedObject, convert, convert_all};
use crate::cache::Reader;
use crate::conversion::{all_in_version, in_version};

pub async fn shown(
    services: &dyn Reader,
    kind: &Kind,
    object: Arc<CachedObject>,
) -> Result<Arc<CachedObject>, ApiError> {
    in_version(services, kind, convert(object)).await.map(convert)
}

pub async fn all_shown(
    services: &dyn Reader,
    kind: &Kind,
    objects: Vec<Arc<CachedObject>>,
) -> Result<Vec<Arc<CachedObject>>, ApiError> {
    all_in_version(services, kind, convert_all(objects)).await.map(convert_all)
}
