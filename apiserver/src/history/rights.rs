//! Decides how much of the past a user may read.
//!
//! It takes today's right to read the resource, and the right to list `changes`. If either holds only in one namespace, the
//! past begins at the creation of that namespace, since an earlier one of the same name may have had another owner.

use balsa_machinery::history::GROUP;
use balsa_schema::error::ApiError;

use crate::pipeline::{Api, Target};
use crate::request::{RequestInfo, User};

/// The namespace whose roles govern the object.
pub(super) fn scope(target: &Target) -> &str {
    if target.kind.is("", "namespaces") { &target.name } else { &target.namespace }
}

/// Returns the first revision that the user may access with `verb`, and with `history_verb` on `changes`.
pub(super) async fn first_revision(
    api: &Api,
    user: &User,
    target: &Target,
    [verb, history_verb]: [&str; 2],
) -> Result<i64, ApiError> {
    let history = RequestInfo {
        is_resource_request: true,
        verb: history_verb.to_owned(),
        api_group: GROUP.to_owned(),
        api_version: "v1".to_owned(),
        resource: "changes".to_owned(),
        ..RequestInfo::default()
    };
    let needed = [target.info(verb), history];
    let namespace = scope(target);
    require_in(api, user, &needed, namespace).await?;
    if namespace.is_empty() || require_in(api, user, &needed, "").await.is_ok() {
        return Ok(1);
    }
    let found = api.store.range(api.store.key("namespaces", "", namespace).into(), Vec::new(), 1, 0).await;
    let found = found.map_err(|error| error.into_api(&target.group_resource(), ""))?;
    found.kvs.first().map(|kv| kv.create_revision).ok_or_else(|| before_namespace(target))
}

async fn require_in(api: &Api, user: &User, needed: &[RequestInfo], namespace: &str) -> Result<(), ApiError> {
    for info in needed {
        api.authorizer
            .require(user, &RequestInfo { namespace: namespace.to_owned(), ..info.clone() })
            .await?;
    }
    Ok(())
}

pub(super) fn before_namespace(target: &Target) -> ApiError {
    let why = "the time before the creation of today's namespace needs rights in all namespaces";
    ApiError::forbidden(&target.group_resource(), &target.name, why)
}
