//! Lists the changes of one object with its versions, or those of many objects without, and erases an object's past.

use std::collections::HashMap;

use balsa_machinery::history::{Change, ChangeList, ChangeType, Origin};
use balsa_schema::error::{ApiError, Status};
use balsa_wire::archive as pb;
use balsa_wire::etcd::mvccpb::KeyValue;
use jiff::Timestamp;
use serde_json::Value;

use super::moment::{Moment, time_of};
use super::subjects::{Subjects, stored_kind, subject};
use super::{past, rights};
use crate::conversion;
use crate::http::render;
use crate::http::resource::Request;
use crate::limits::HISTORY_PAGE_ITEMS;
use crate::pipeline::{Api, Target};
use crate::query::Query;
use crate::storage::{ArchiveError, StoreError};

pub(super) async fn list(api: &Api, request: &Request) -> Result<ChangeList, ApiError> {
    if !request.info.label_selector.is_empty() || !request.info.field_selector.is_empty() {
        return Err(ApiError::bad_request("changes have no selectors: give `resource` and `name`"));
    }
    let span = span(api, &request.query).await?;
    if request.query.find("name").is_some() {
        of_object(api, request, span).await
    } else {
        of_many(api, request, span).await
    }
}

pub(super) async fn forget(api: &Api, request: &Request) -> Result<Status, ApiError> {
    let target = named(api, request)?;
    if rights::first_revision(api, &request.user, &target, ["delete", "deletecollection"]).await? > 1 {
        return Err(rights::before_namespace(&target));
    }
    let erased = api.store.forget(target.key(&api.store)?).await?.changes;
    Ok(Status { message: format!("changes erased: {erased}"), ..Status::success(None) })
}

fn named(api: &Api, request: &Request) -> Result<Target, ApiError> {
    let (kind, name) = (stored_kind(api, request.query.text("resource"))?, request.query.text("name"));
    if name.is_empty() || name.contains('/') || (kind.namespaced && request.info.namespace.is_empty()) {
        return Err(ApiError::bad_request("give the object's `name`, and its namespace in the path"));
    }
    Ok(Target { name: name.to_owned(), ..Target::from_info(kind, &request.info) })
}

/// Reads which part of the past is asked for.
async fn span(api: &Api, query: &Query) -> Result<pb::ChangesRequest, ApiError> {
    let limit = query.number::<u32>("limit")?.filter(|limit| (1..HISTORY_PAGE_ITEMS).contains(limit));
    let mut span = pb::ChangesRequest { limit: limit.unwrap_or(HISTORY_PAGE_ITEMS), ..Default::default() };
    span.except_action = query.text("exceptSubresource").to_owned();
    match query.find("since").map(str::parse).transpose()? {
        Some(Moment::Revision(revision)) => span.after_revision = revision,
        Some(Moment::Time(time)) => span.since_unix_ms = time.as_millisecond(),
        None => {}
    }
    if let Some(revision) = query.number::<i64>("revision")? {
        // The first change of a transaction is that of the written object. Allocations and quotas follow it.
        (span.from, span.after_revision) =
            (Some(pb::Position { revision, sub: 0 }), revision.saturating_sub(1));
    } else if let Some(token) = query.find("continue").filter(|token| !token.is_empty()) {
        let parts =
            token.split_once('.').and_then(|(revision, sub)| revision.parse().ok().zip(sub.parse().ok()));
        span.from =
            Some(parts.map(|(revision, sub)| pb::Position { revision, sub }).ok_or_else(past::bad_token)?);
    } else if let Some(until) = query.find("until") {
        span.from = Some(pb::Position {
            revision: until.parse::<Moment>()?.resolve(&api.store).await?,
            sub: u32::MAX,
        });
    }
    Ok(span)
}

async fn of_object(
    api: &Api,
    request: &Request,
    mut span: pb::ChangesRequest,
) -> Result<ChangeList, ApiError> {
    let target = named(api, request)?;
    let first = rights::first_revision(api, &request.user, &target, ["get", "list"]).await?;
    (span.key, span.with_values) = (target.key(&api.store)?.into(), true);
    span.after_revision = span.after_revision.max(first - 1);
    let page = match api.store.changes(span.clone()).await {
        Err(ArchiveError::Absent(_)) if span.since_unix_ms == 0 => uncompacted(api, &span).await?,
        page => page?,
    };
    let mut list = empty_list(&page);
    for stored in &page.changes {
        let mut change = shown(&target, stored);
        if stored.before.is_none() && stored.after.is_none() {
            change.note = "the history policy keeps no content of this resource".to_owned();
        }
        for (kv, slot) in [(&stored.before, &mut change.before), (&stored.after, &mut change.after)] {
            let Some(kv) = kv else { continue };
            match version(api, &target, kv).await {
                Ok(object) => *slot = Some(object),
                Err(error) => change.note = error.to_string(),
            }
        }
        list.items.push(change);
    }
    Ok(list)
}

async fn version(api: &Api, target: &Target, kv: &KeyValue) -> Result<Value, ApiError> {
    let object = conversion::in_version(&api.cache, &target.kind, past::decode(&target.kind, kv)?).await?;
    Ok(render::value_of(&target.kind, &object))
}

/// Without an archive, a page has one change of a living object, found with etcd's reads at a revision.
async fn uncompacted(api: &Api, span: &pb::ChangesRequest) -> Result<pb::ChangesResponse, ArchiveError> {
    let at = |revision: i64| async move {
        match api.store.range(span.key.to_vec(), Vec::new(), 1, revision.cast_unsigned()).await {
            Err(StoreError::Compacted) => Ok(None),
            page => page.map(|mut page| page.kvs.pop()),
        }
    };
    let after = at(span.from.map_or(0, |from| from.revision)).await?;
    let Some(after) = after.filter(|kv| kv.mod_revision > span.after_revision) else {
        return Ok(pb::ChangesResponse::default());
    };
    let (revision, kind) = (
        after.mod_revision,
        if after.version == 1 { pb::change::Kind::Created } else { pb::change::Kind::Updated },
    );
    let before = at(revision - 1).await?;
    let next = before.is_some().then_some(pb::Position { revision: revision - 1, sub: 0 });
    let position = Some(pb::Position { revision, sub: 0 });
    let change = pb::Change { position, kind: kind.into(), before, after: Some(after), ..Default::default() };
    Ok(pb::ChangesResponse { changes: vec![change], next, since: None })
}

/// Leaves out what the user may not read. A single revision is looked up in all namespaces, since a cause may be anywhere.
async fn of_many(api: &Api, request: &Request, mut span: pb::ChangesRequest) -> Result<ChangeList, ApiError> {
    let is_single = request.query.find("revision").is_some();
    let namespace = if is_single { "" } else { request.info.namespace.as_str() };
    let only = request.query.find("resource").map(|name| stored_kind(api, name)).transpose()?;
    let prefix = only.as_ref().and_then(|kind| kind.prefix());
    span.key_part = format!("{}/{namespace}", prefix.unwrap_or_default()).into();
    let page = api.store.changes(span).await?;
    let (subjects, mut list, mut first_revisions) = (Subjects::new(api), empty_list(&page), HashMap::new());
    for stored in &page.changes {
        let target = subjects
            .target(&stored.key)
            .filter(|target| prefix.is_none() || target.kind.prefix() == prefix)
            .filter(|target| namespace.is_empty() || rights::scope(target) == namespace);
        let Some(target) = target else { continue };
        let is_named = is_single || target.kind.is("", "namespaces");
        let (verb, asked) =
            if is_named { ("get", target.clone()) } else { ("list", target.named(&target.namespace, "")) };
        let key = asked.key(&api.store)?;
        if !first_revisions.contains_key(&key) {
            let first = rights::first_revision(api, &request.user, &asked, [verb, "list"]).await;
            first_revisions.insert(
                key.clone(),
                first.or_else(|error| if error.code() == 403 { Ok(i64::MAX) } else { Err(error) })?,
            );
        }
        if stored.position.is_some_and(|at| at.revision >= first_revisions[&key]) {
            list.items.push(shown(&target, stored));
        }
    }
    Ok(list)
}

fn empty_list(page: &pb::ChangesResponse) -> ChangeList {
    let continue_token = page.next.map(|next| format!("{}.{}", next.revision, next.sub)).unwrap_or_default();
    ChangeList { items: Vec::new(), continue_token, reaches_back_to: page.since.map(time_of) }
}

fn shown(target: &Target, stored: &pb::Change) -> Change {
    let pb::Origin { user, impersonator, client, audit_id, cause, actor, action } =
        stored.origin.clone().unwrap_or_default();
    let cause = (cause > 0).then_some(cause.cast_unsigned());
    Change {
        revision: stored.position.unwrap_or_default().revision.cast_unsigned(),
        time: Timestamp::from_millisecond(stored.unix_ms).ok().filter(|_| stored.unix_ms > 0),
        change_type: match stored.kind() {
            pb::change::Kind::Created => ChangeType::Created,
            pb::change::Kind::Updated => ChangeType::Updated,
            pb::change::Kind::Deleted => ChangeType::Deleted,
        },
        object: subject(target),
        origin: Origin { user, impersonator, subresource: action, client, actor, audit_id, cause },
        ..Change::default()
    }
}
