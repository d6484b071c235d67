//! Create: a new key, made only if it does not exist.

use std::sync::Arc;

use balsa_kinds::meta;
use balsa_schema::error::ApiError;
use serde_json::Value;

use super::parked::Parked;
use crate::cache::{ApiObject, encode};
use crate::pipeline::{Api, Target, Writer, new_object};
use crate::storage::StoreError;
use crate::{conversion, limits};

/// `object` is in the target's version, as decoded.
pub async fn create(
    api: &Api,
    target: &Target,
    writer: &Writer,
    object: Value,
) -> Result<Arc<ApiObject>, ApiError> {
    make(api, target, writer, object, false).await
}

/// As `create`; `applied` says that the managed fields are complete.
pub async fn make(
    api: &Api,
    target: &Target,
    writer: &Writer,
    mut object: Value,
    applied: bool,
) -> Result<Arc<ApiObject>, ApiError> {
    target.prefix()?;
    let generates = meta::text(&object, "name").is_empty() && !meta::text(&object, "generateName").is_empty();
    let attempts = if generates { limits::GENERATE_NAME_ATTEMPTS } else { 1 };
    let warnings = writer.warnings.checkpoint();
    for _ in 1..attempts {
        let parked = Parked::of(&object);
        match make_once(api, target.clone(), writer, object, applied).await {
            Err(error) if error.is_already_exists() => object = parked.object()?,
            outcome => return outcome,
        }
        warnings.restore();
    }
    make_once(api, target.clone(), writer, object, applied).await
}

async fn make_once(
    api: &Api,
    mut target: Target,
    writer: &Writer,
    mut object: Value,
    applied: bool,
) -> Result<Arc<ApiObject>, ApiError> {
    new_object::settle_identity(&mut target, &mut object)?;
    let target = &target;
    let sent_revision: u64 = meta::text(&object, "resourceVersion").parse().unwrap_or(0);
    new_object::make(api, target, writer, &mut object, applied).await?;
    // kube-apiserver refuses this in its storage layer, which a dry run never reaches.
    if sent_revision != 0 && !writer.dry_run {
        let message = "resourceVersion should not be set on objects to be created";
        return Err(ApiError::new(500, "", message, None));
    }
    let mut wanted = conversion::stored(&api.cache, &target.kind, object).await?;
    let hub = target.kind.stored();
    let expires = target.kind.traits.ttl_seconds.is_some();
    let key = target.key(&api.store)?;
    for _ in 0..limits::CLAIM_ATTEMPTS {
        // Only a Service is changed by its allocation, which a further attempt must not see.
        let service = hub.is("", "services").then(|| Parked::of(&wanted));
        let object = &mut wanted;
        let mut claims = api.allocator.allocate(hub, object, None)?;
        let charge = api.charge(target, writer, object, None).await?;
        claims.renew.clone_from(&charge.renewals);
        let bytes = encode::stored(object);
        if bytes.len() > limits::STORED_OBJECT_BYTES {
            return Err(ApiError::request_entity_too_large(limits::STORED_OBJECT_BYTES));
        }
        let mut made = ApiObject::with_value(hub, object, bytes.clone(), 0).map_err(ApiError::internal)?;
        drop(wanted);
        let parked = service.unwrap_or_else(|| Parked::encoded(bytes.clone()));
        let stored = match writer.dry_run {
            true => dry_run(api, target).await?.map(|()| sent_revision),
            false => {
                api.cache.expect(hub, &made);
                api.store.create(&key, bytes, expires, &claims).await
            }
        };
        match stored {
            Ok(revision) => {
                charge.settle(revision);
                made.revision = revision;
                return conversion::in_version(&api.cache, &target.kind, Arc::new(made)).await;
            }
            // Someone else was given the same address in the meantime.
            Err(StoreError::ClaimTaken { key }) => api.allocator.taken(&key),
            // Someone else has used up a part of the quota.
            Err(StoreError::Outdated { revision }) => charge.settle(revision),
            Err(error) => return Err(error.into_api(&target.group_resource(), &target.name)),
        }
        wanted = parked.object()?;
    }
    Err(ApiError::internal("too many others have claimed the same addresses or quotas"))
}

/// What a create would meet.
async fn dry_run(api: &Api, target: &Target) -> Result<Result<(), StoreError>, ApiError> {
    let existing = api.find_object(target).await?;
    Ok(if existing.is_some() { Err(StoreError::Exists) } else { Ok(()) })
}
