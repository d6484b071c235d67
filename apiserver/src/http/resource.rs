//! REST on a resource: the verb of the request, checked against what the kind serves, to its function.

use std::sync::Arc;

use balsa_kinds::kinds::Kind;
use balsa_kinds::warnings::{Warnings, fitting};
use balsa_schema::error::ApiError;
use bytes::Bytes;
use futures::future::{BoxFuture, FutureExt};
use http::HeaderMap;
use tokio_util::sync::CancellationToken;

use super::access::starting;
use super::{audited, reading, unsent, writing};
use crate::audit::AuditContext;
use crate::body::Answer;
use crate::flowcontrol::Place;
use crate::negotiate::Wanted;
use crate::pipeline::{Api, Target};
use crate::query::Query;
use crate::registry::Registry;
use crate::request::{RequestInfo, User};

pub use crate::compat::resource::*;

/// A request whose body has been read.
pub struct Request {
    pub info: RequestInfo,
    pub query: Query,
    pub headers: HeaderMap,
    pub body: Bytes,
    pub user: User,
    pub warnings: Warnings,
    /// Among those that are served; a watch needs it until its initial state is sent.
    pub place: Arc<Place>,
    pub audit: AuditContext,
    /// Ends watches when the server stops.
    pub shutdown: CancellationToken,
}

impl Request {
    /// What the client wants of objects of the kind.
    pub fn wanted(&self, kind: &Kind) -> Result<Wanted, ApiError> {
        Wanted::of(kind, &self.headers, &self.query)
    }

    pub(crate) fn warn_of(&self, texts: &[String]) {
        // `add` searches the earlier texts, so their number is bounded first.
        fitting(texts).iter().for_each(|text| self.warnings.add(text));
    }

    pub fn user_agent(&self) -> &str {
        user_agent(&self.headers)
    }
}

pub(crate) fn user_agent(headers: &HeaderMap) -> &str {
    let agent = headers.get(http::header::USER_AGENT);
    agent.and_then(|value| std::str::from_utf8(value.as_bytes()).ok()).unwrap_or_default()
}

/// As [`kind_of`], but 503 for a resource whose definition may not be loaded yet: to a client, 404 means that the object is gone.
pub(crate) fn served_kind(api: &Api, info: &RequestInfo) -> Result<Arc<Kind>, ApiError> {
    let is_complete = api.is_bootstrapped();
    let registry = api.registry.load();
    if !is_complete && registry.kinds.lookup(&info.api_group, &info.api_version, &info.resource).is_none() {
        return Err(starting());
    }
    kind_of(&registry, info).cloned()
}

/// The kind that a path names, if there is such a path and the verb fits it.
pub fn kind_of<'r>(registry: &'r Registry, info: &RequestInfo) -> Result<&'r Arc<Kind>, ApiError> {
    let kinds = &registry.kinds;
    let kind = kinds
        .lookup(&info.api_group, &info.api_version, &info.resource)
        .ok_or_else(ApiError::unknown_resource)?;
    let verbs = match info.subresource.as_str() {
        "" => kind.verbs,
        name => kind.subresource(name).ok_or_else(ApiError::unknown_resource)?.verbs,
    };
    if !is_route(kind, info) {
        return Err(ApiError::unknown_resource());
    }
    // A proxy also passes on the methods that have no verb, such as OPTIONS.
    let is_served =
        verbs.contains(&info.verb.as_str()) || (info.subresource == "proxy" && info.verb.is_empty());
    let is_across_namespaces = kind.namespaced && !info.is_below_namespace;
    let is_allowed_across = matches!(info.verb.as_str(), "list" | "watch");
    if !is_served || !names_fit(info) || (is_across_namespaces && !is_allowed_across) {
        return Err(kind.refuses(&info.verb));
    }
    Ok(kind)
}

/// Whether the address has the form that the kind's scope asks for. What is authorized in a namespace is then also
/// looked for in it: no cluster-scoped object has an address below a namespace.
fn is_route(kind: &Kind, info: &RequestInfo) -> bool {
    let fits_scope = match (kind.namespaced, info.is_below_namespace) {
        (true, true) | (false, false) => true,
        (false, true) => false,
        // All namespaces at once have lists and watches, and no single objects.
        (true, false) => !info.is_named && kind.serves("list"),
    };
    fits_scope && (info.rest.is_empty() || info.subresource == "proxy")
}

/// Requests for one object name it; a create names only what its subresource is of.
fn names_fit(info: &RequestInfo) -> bool {
    match info.verb.as_str() {
        "get" | "update" | "patch" | "delete" => info.is_named,
        "create" => info.is_named != info.subresource.is_empty(),
        _ => true,
    }
}

pub async fn serve(api: &Api, kind: Arc<Kind>, request: &Request) -> Result<Answer, ApiError> {
    let target = Target::from_info(kind, &request.info);
    audited::sent(request);
    let answer = dispatch(api, &target, request).await;
    request.warn_of(&kind_warnings(&target, &request.info.verb, &request.audit));
    // The warnings of a refusal stay in the request, for the caller that renders the error.
    let mut answer = answer?;
    request.warnings.take().iter().for_each(|text| writing::warn(&mut answer, text));
    let is_read = matches!(request.info.verb.as_str(), "get" | "list" | "watch");
    // Clients repeat a request after a 429, and a write has happened by now.
    let after_write =
        |error| ApiError::internal(format!("the write is done, but its response was dropped: {error}"));
    unsent::charged(answer, &api.flow.capacity().responses, &request.user)
        .map_err(|error| if is_read { error } else { after_write(error) })
}

/// Warns about a kind that is deprecated or that nothing acts on. A deprecation is also noted for the audit log.
pub(crate) fn kind_warnings(target: &Target, verb: &str, audit: &AuditContext) -> Vec<String> {
    note_deprecation(target, audit);
    let mut warnings: Vec<String> = target.kind.deprecation.iter().map(ToString::to_string).collect();
    if matches!(verb, "create" | "update" | "patch") && target.subresource != "status" {
        warnings.extend(target.kind.idle_warning());
    }
    warnings
}

pub(crate) fn note_deprecation(target: &Target, audit: &AuditContext) {
    if target.kind.deprecation.is_some() {
        audit.annotate("k8s.io/deprecated", "true");
    }
}

/// Boxed, because a future is as large as its largest branch, and is copied by each layer around it.
fn dispatch<'r>(
    api: &'r Api,
    target: &'r Target,
    request: &'r Request,
) -> BoxFuture<'r, Result<Answer, ApiError>> {
    match request.info.verb.as_str() {
        "get" if target.subresource == "scale" => writing::get_scale(api, target, request).boxed(),
        "get" => reading::get(api, target, request).boxed(),
        "list" => reading::list(api, target, request).boxed(),
        "watch" => reading::watch(api, target, request).boxed(),
        "create" => writing::create(api, target, request).boxed(),
        "update" => writing::update(api, target, request).boxed(),
        "patch" => writing::patch(api, target, request).boxed(),
        "delete" => writing::delete(api, target, request).boxed(),
        "deletecollection" => writing::delete_collection(api, target, request).boxed(),
        _ => std::future::ready(Err(ApiError::method_not_allowed())).boxed(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use balsa_kinds::kinds;

    /// A Job has no scale: it must not be answered with that of a workload.
    #[test]
    fn no_kind_has_the_subresources_of_another() {
        let registry = Registry::builtin();
        let all = kinds::all().iter().flat_map(|kind| kind.subresources);
        for kind in kinds::all() {
            for other in all.clone().filter(|other| kind.subresource(other.name).is_none()) {
                for verb in other.verbs {
                    let info = RequestInfo {
                        is_resource_request: true,
                        verb: (*verb).to_owned(),
                        api_group: kind.group.to_string(),
                        api_version: kind.version.to_string(),
                        is_below_namespace: kind.namespaced,
                        resource: kind.plural.to_string(),
                        subresource: other.name.to_owned(),
                        name: "mine".to_owned(),
                        is_named: true,
                        ..RequestInfo::default()
                    };
                    let code = kind_of(&registry, &info).map_or_else(|error| error.code(), |_| 200);
                    assert_eq!(code, 404, "{verb} {}/{}", kind.plural, other.name);
                }
            }
        }
    }
}
