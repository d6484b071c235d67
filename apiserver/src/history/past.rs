//! Serves `/at/MOMENT/…`: get, list and watch over the archive, with today's permissions.

use std::sync::Arc;

use balsa_kinds::kinds::Kind;
use balsa_schema::error::ApiError;
use balsa_wire::archive::RangeAtRequest;
use balsa_wire::etcd::mvccpb::KeyValue;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::BytesMut;
use futures::{StreamExt, stream};
use http::StatusCode;

use super::moment::Moment;
use super::rights;
use crate::body::{self, Answer};
use crate::cache::{ApiObject, EventKind};
use crate::conversion;
use crate::http::events::Events;
use crate::http::resource::{Request, kind_of};
use crate::http::{lists, reading, render, unsent, watching};
use crate::limits::{HISTORY_LIST_BYTES, HISTORY_PAGE_ITEMS};
use crate::negotiate::accepts_gzip;
use crate::operations::list::{ListOptions, Listed};
use crate::operations::select::Selection;
use crate::operations::watch::{Given, Start};
use crate::pipeline::{Api, Target};
use crate::registry::Registry;
use crate::request::RequestInfo;
use crate::sharing::{Consumer, Share};
use crate::storage::prefix_end;

/// Splits a path into its moment, if it has one, and the ordinary path.
pub(crate) fn split(path: &str) -> (Option<&str>, &str) {
    let parts = path.strip_prefix("/at/").and_then(|rest| Some(rest.split_at(rest.find('/')?)));
    parts.map_or((None, path), |(moment, path)| (Some(moment), path))
}

/// Refuses what the past cannot answer. Returns false for discovery and for questions about one's own rights, which the ordinary routes answer.
pub(crate) fn is_archived(registry: &Registry, info: &RequestInfo) -> Result<bool, ApiError> {
    let is_read = matches!(info.verb.as_str(), "get" | "list" | "watch");
    if !info.is_resource_request {
        let is_discovery = ["/api", "/openapi/", "/version"].iter().any(|start| info.path.starts_with(start));
        return if is_read && is_discovery { Ok(false) } else { Err(read_only()) };
    }
    let is_stored = kind_of(registry, info)?.prefix().is_some();
    if !is_stored && info.resource.starts_with("selfsubject") {
        return Ok(false);
    }
    let is_log = info.verb == "get"
        && info.api_group.is_empty()
        && info.resource == "pods"
        && info.subresource == "log";
    if is_log || (is_stored && is_read && matches!(info.subresource.as_str(), "" | "status")) {
        Ok(true)
    } else {
        Err(read_only())
    }
}

pub(crate) fn read_only() -> ApiError {
    ApiError::new(405, "MethodNotAllowed", "the past is read-only, and has only stored objects", None)
}

pub(crate) async fn serve(
    api: &Api,
    kind: Arc<Kind>,
    request: &Request,
    moment: &str,
) -> Result<Answer, ApiError> {
    let (target, verb) = (Target::from_info(kind, &request.info), request.info.verb.as_str());
    let first = rights::first_revision(api, &request.user, &target, [verb, "list"]).await?;
    let revision = moment.parse::<Moment>()?.resolve(&api.store).await?;
    if revision < first {
        return Err(rights::before_namespace(&target));
    }
    let wanted = request.wanted(&target.kind)?;
    let past =
        Past { api, selection: reading::selection(&target, &request.query)?, target: &target, revision };
    let answer = match verb {
        "get" => {
            let object =
                past.list(&ListOptions::default()).await?.items.pop().ok_or_else(|| target.not_found())?;
            render::object_answer(StatusCode::OK, &target.kind, wanted, &object)?
        }
        "list" => {
            let listed = past.list(&reading::list_options(&request.query)?).await?;
            let held = past.charge(request, &listed.items)?;
            body::holding(
                lists::list_answer(&target.kind, wanted, listed, accepts_gzip(&request.headers))?,
                held,
            )
        }
        _ => past.watch(request, Events::new(target.kind.clone(), wanted)?).await?,
    };
    unsent::charged(answer, &api.flow.capacity().responses, &request.user)
}

struct Past<'a> {
    api: &'a Api,
    target: &'a Target,
    selection: Selection,
    revision: i64,
}

impl Past<'_> {
    async fn list(&self, options: &ListOptions) -> Result<Listed, ApiError> {
        let mut range = self.range(options)?;
        let (mut items, mut continue_token, mut bytes) = (Vec::new(), String::new(), 0);
        'pages: while !range.key.is_empty() {
            let page = self.api.store.range_at(range.clone()).await?;
            for (index, kv) in page.kvs.iter().enumerate() {
                let object = decode(&self.target.kind, kv)?;
                if !self.selection.selects(&object) {
                    continue;
                }
                items.push(object);
                bytes += kv.value.len();
                let is_full = items.len() == options.limit || bytes > HISTORY_LIST_BYTES;
                if is_full && (index + 1 < page.kvs.len() || !page.next_key.is_empty()) {
                    continue_token = URL_SAFE_NO_PAD.encode(&kv.key);
                    break 'pages;
                }
            }
            (range.key, range.limit) = (page.next_key, HISTORY_PAGE_ITEMS);
        }
        if options.limit == 0 && !continue_token.is_empty() {
            return Err(ApiError::bad_request(
                "this list of the past is too large for one response: ask for pages with `limit`",
            ));
        }
        let mut items = conversion::all_in_version(&self.api.cache, &self.target.kind, items).await?;
        items.retain(|object| self.selection.selects_converted(object));
        Ok(Listed { items, revision: self.revision.cast_unsigned(), continue_token, remaining: None })
    }

    fn range(&self, options: &ListOptions) -> Result<RangeAtRequest, ApiError> {
        let Target { kind, namespace, name, .. } = self.target;
        let limit = u32::try_from(options.limit).ok().filter(|limit| (1..HISTORY_PAGE_ITEMS).contains(limit));
        let range = RangeAtRequest {
            revision: self.revision,
            limit: limit.unwrap_or(HISTORY_PAGE_ITEMS),
            ..Default::default()
        };
        if !name.is_empty() && kind.namespaced != namespace.is_empty() {
            return Ok(RangeAtRequest { key: self.target.key(&self.api.store)?.into(), ..range });
        }
        let start = self.api.store.key(self.target.prefix()?, namespace, "").into_bytes();
        let mut after = URL_SAFE_NO_PAD.decode(&options.continue_token).map_err(|_| bad_token())?;
        after.push(0);
        Ok(RangeAtRequest { range_end: prefix_end(&start).into(), key: start.max(after).into(), ..range })
    }

    /// The cache shares today's objects between responses. Those of the past belong to one, so they count against its user.
    fn charge(&self, request: &Request, items: &[Arc<ApiObject>]) -> Result<Share, ApiError> {
        let bytes = items.iter().map(|object| object.json_len()).sum();
        self.api.flow.capacity().responses.take(Consumer::of(&request.user), bytes)
    }

    /// Sends the initial state if it is asked for, and then nothing.
    async fn watch(&self, request: &Request, mut events: Events) -> Result<Answer, ApiError> {
        let (items, marks_end) = match watching::start_of(&request.query)? {
            Start::State { marks_end, .. } => (self.list(&ListOptions::default()).await?.items, marks_end),
            Start::Newest | Start::After(_) => (Vec::new(), false),
        };
        let (held, content_type) = (self.charge(request, &items)?, events.content_type());
        let end = marks_end.then_some(Given::InitialEnd(self.revision.cast_unsigned()));
        let initial =
            items.into_iter().map(|object| Given::Converted(EventKind::Added, object)).chain(end).map(
                move |given| {
                    let (_held, mut out) = (&held, BytesMut::new());
                    Ok(events
                        .append(&given, &mut out)
                        .map_or_else(|error| events.error(&error), |()| out.freeze()))
                },
            );
        let lifetime = tokio::time::sleep(watching::timeout_of(self.api, &request.query)?);
        let silence =
            stream::pending().take_until(request.shutdown.clone().run_until_cancelled_owned(lifetime));
        Ok(body::streamed(content_type, stream::iter(initial).chain(silence)))
    }
}

pub(super) fn decode(kind: &Kind, kv: &KeyValue) -> Result<Arc<ApiObject>, ApiError> {
    // The copy lets go of the store's page, which a selector may mostly discard.
    let decoded = ApiObject::decode(kind.stored(), kv.value.to_vec().into(), kv.mod_revision.cast_unsigned());
    decoded
        .map(Arc::new)
        .map_err(|error| ApiError::internal(format!("revision {} is unreadable: {error}", kv.mod_revision)))
}

pub(super) fn bad_token() -> ApiError {
    ApiError::bad_request("continue key is not valid: the token cannot be read")
}
