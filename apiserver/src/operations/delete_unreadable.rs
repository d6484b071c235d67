//! Removes an object that cannot be decrypted or decoded (KEP-3926). Its finalizers are unknown, and admission cannot see it.

use balsa_schema::error::{ApiError, FieldError, GroupKind};
use serde::Deserialize;

use crate::pipeline::{Api, Target, Writer, decode_stored};
use crate::request::{DeleteOptions, Preconditions};
use crate::storage::{Claims, Guard, StoreError};

/// The member of `DeleteOptions` that asks for this.
pub(crate) const OPTION: &str = "ignoreStoreReadErrorWithClusterBreakingPotential";

#[derive(Deserialize)]
pub(crate) struct Asked {
    #[serde(default, rename = "ignoreStoreReadErrorWithClusterBreakingPotential")]
    pub is_set: bool,
}

pub(crate) async fn delete(
    api: &Api,
    target: &Target,
    writer: &Writer,
    options: &DeleteOptions,
) -> Result<(), ApiError> {
    check(options)?;
    api.authorizer.require(&writer.user, &target.info("unsafe-delete-ignore-read-errors")).await?;
    writer.audit.annotate("apiserver.k8s.io/unsafe-delete-ignore-read-error", "");
    let failed = |error: StoreError| error.into_api(&target.group_resource(), &target.name);
    let key = target.key(&api.store)?;
    let stored = api.store.get(&key).await.map_err(failed)?.ok_or_else(|| target.not_found())?;
    if decode_stored(target, stored.bytes, stored.revision).is_ok() {
        let why = format!("the object can be read: delete it without {OPTION}");
        return Err(ApiError::conflict(&target.group_resource(), &target.name, &why));
    }
    if !writer.dry_run {
        let guard = Guard { key: &key, revision: stored.revision };
        api.store.delete(&guard, &Claims::default()).await.map_err(failed)?;
        tracing::warn!(key, user = writer.user.name, "deleted an unreadable object");
    }
    Ok(())
}

fn check(options: &DeleteOptions) -> Result<(), ApiError> {
    options.check()?;
    let others = [
        ("propagationPolicy", options.propagation_policy.is_some()),
        ("orphanDependents", options.orphan_dependents.is_some()),
        ("gracePeriodSeconds", options.grace_period_seconds.is_some()),
        ("preconditions", options.preconditions != Preconditions::default()),
    ];
    let other = others.iter().find(|(_, is_set)| *is_set);
    other.map_or(Ok(()), |(name, _)| Err(refusal(&format!("cannot be set together with .{name}"))))
}

pub(crate) fn refusal(why: &str) -> ApiError {
    ApiError::invalid(
        &GroupKind::new("meta.k8s.io", "DeleteOptions"),
        "",
        vec![FieldError::invalid(OPTION, true, why)],
    )
}
