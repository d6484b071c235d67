//! Forwards logs, exec, attach, port-forward and proxy requests to nodes and pods.
//!
//! After a 101 the bytes of both sides are copied as they come, so SPDY and WebSocket work alike. `target` finds the kubelet
//! of a pod, `options` puts the connection before admission, `place` finds the address that a proxy subresource names, `upstream` speaks to it. `links` leads
//! pages behind a proxy back through it; `websocket` sends logs to browsers.

pub(crate) mod kubelet_page;
mod links;
mod options;
mod page;
mod place;
mod target;
mod upstream;
mod websocket;

use std::sync::Arc;

use balsa_kinds::kinds::Kind;
use balsa_schema::error::ApiError;
use http::header::{HOST, HeaderValue, LOCATION, UPGRADE};
use http::{Method, Request, StatusCode};
use hyper::body::Incoming;
use serde_json::Value;

use crate::audit::AuditContext;
use crate::body::{self, Answer};
use crate::pipeline::{Api, Target};
use crate::query::{Query, decode, encode};
use crate::request::{RequestInfo, User};
use crate::sharing::Consumer;
use links::Links;

pub use crate::compat::proxy::*;

/// Takes no seat of flow control, because it lasts. It is charged for its connection instead.
pub async fn connect(
    api: &Api,
    kind: Arc<Kind>,
    mut request: Request<Incoming>,
    info: &RequestInfo,
    query: &Query,
    user: User,
) -> Result<Answer, ApiError> {
    let connection = Arc::new(api.flow.capacity().upstreams.take(Consumer::of(&user), 1)?);
    // A tunnel outlasts the answer, and keeps the extensions.
    request.extensions_mut().insert(connection.clone());
    let answer = open(api, kind, request, info, query, user).await?;
    Ok(body::holding(answer, connection))
}

async fn open(
    api: &Api,
    kind: Arc<Kind>,
    request: Request<Incoming>,
    info: &RequestInfo,
    query: &Query,
    user: User,
) -> Result<Answer, ApiError> {
    let (place, consumer) = (Target::from_info(kind, info), Consumer::of(&user));
    // To read logs is no connection.
    let options = match info.subresource.as_str() {
        "log" => Value::Null,
        _ => {
            let audit = request.extensions().get::<AuditContext>().cloned().unwrap_or_default();
            options::admitted(api, &place, info, query, user, audit).await?
        }
    };
    let upstream = match (place.kind.plural.as_str(), info.subresource.as_str()) {
        ("pods", "log") => match target::log(api, &place, query).await? {
            Some(upstream) if crate::websocket::is_asked(request.headers()) => {
                return websocket::logs(&api.kubelets, upstream, request).await;
            }
            Some(upstream) => upstream,
            // Not on a node yet: there is nothing to show.
            None => return Ok(body::text(StatusCode::OK, "")),
        },
        ("pods", "exec") => target::exec(api, &place, &options, "exec").await?,
        ("pods", "attach") => target::exec(api, &place, &options, "attach").await?,
        ("pods", "portforward") => target::port_forward(api, &place, &options).await?,
        (_, "proxy") => return proxied(api, &place, request, info, consumer).await,
        _ => return Err(ApiError::unknown_resource()),
    };
    upstream::forward(&api.kubelets, &upstream, request).await
}

/// Forwards a request for all attempts of a container, of a pod that may be deleted.
pub(crate) async fn whole_log(
    api: &Api,
    place: &Target,
    (pod, uid): (&Value, &str),
    request: Request<Incoming>,
) -> Result<Answer, ApiError> {
    let route = format!("/wholeLogs/{}/{}/{}", place.namespace, place.name, encode(uid));
    match target::log_below(
        api,
        place,
        pod,
        &route,
        &Query::parse(request.uri().query().unwrap_or_default()),
    )? {
        Some(upstream) if crate::websocket::is_asked(request.headers()) => {
            websocket::logs(&api.kubelets, upstream, request).await
        }
        Some(upstream) => upstream::forward(&api.kubelets, &upstream, request).await,
        None => Ok(body::text(StatusCode::OK, "")),
    }
}

async fn proxied(
    api: &Api,
    place: &Target,
    request: Request<Incoming>,
    info: &RequestInfo,
    consumer: Consumer,
) -> Result<Answer, ApiError> {
    let (prefix, path) = split_path(request.uri().path(), info)?;
    let query = request.uri().query().map_or_else(String::new, |query| format!("?{query}"));
    let is_read = matches!(*request.method(), Method::GET | Method::HEAD);
    if path.is_empty() && is_read && !request.headers().contains_key(UPGRADE) {
        // Relative links of the page would otherwise miss the last part of the path.
        return moved(&format!("{prefix}/{query}"));
    }
    let path_and_query = format!("{}{query}", if path.is_empty() { "/" } else { path });
    let upstream = match place.kind.plural.as_str() {
        "pods" => place::pod(api, place, path_and_query).await?,
        "services" => place::service(api, place, path_and_query)?,
        "nodes" => place::node(api, place, path_and_query).await?,
        _ => return Err(ApiError::unknown_resource()),
    };
    let asked = request.headers().get(HOST).and_then(|host| host.to_str().ok()).map(str::to_owned);
    let asked = asked.or_else(|| request.uri().authority().map(ToString::to_string)).unwrap_or_default();
    let links = Links { prefix: prefix.to_owned(), target: upstream.authority(), asked };
    let memory = api.flow.capacity().pages.open(consumer);
    upstream::forward_page(&api.kubelets, &upstream, request, &links, memory).await
}

fn moved(location: &str) -> Result<Answer, ApiError> {
    let location = HeaderValue::from_str(location).map_err(|_| ApiError::bad_request("invalid path"))?;
    let mut answer = body::text(StatusCode::MOVED_PERMANENTLY, "");
    answer.headers_mut().insert(LOCATION, location);
    Ok(answer)
}

/// The path as the client wrote it, up to and with `/proxy`, and the rest, which is the target's. `info` comes from the
/// decoded path: where the two disagree, what was authorized is not what would be asked.
fn split_path<'p>(path: &'p str, info: &RequestInfo) -> Result<(&'p str, &'p str), ApiError> {
    // /api/v1/nodes/NAME/proxy, /api/v1/namespaces/NAMESPACE/pods/NAME/proxy
    let mut parts = if info.namespace.is_empty() { 5 } else { 7 };
    let starts = path.match_indices('/').map(|(at, _)| at);
    let ends = starts.skip(1).chain([path.len()]);
    let mut start = 0;
    for end in ends {
        parts -= usize::from(end > start + 1);
        if parts == 0 {
            let prefix = &path[..end];
            let expect = format!("/{}/proxy", info.name);
            let fits = decode(prefix, false).ends_with(&expect);
            return if fits {
                Ok((prefix, &path[end..]))
            } else {
                Err(ApiError::bad_request("invalid path"))
            };
        }
        start = end;
    }
    Err(ApiError::bad_request("invalid path"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_path_of_the_target_stays_as_it_was_written() {
        let rows = [
            ("/api/v1/nodes/a/proxy", "/api/v1/nodes/a/proxy|"),
            ("/api/v1/nodes/a/proxy/", "/api/v1/nodes/a/proxy|/"),
            ("/api/v1//nodes/proxy/proxy/proxy//x%20y/", "/api/v1//nodes/proxy/proxy|/proxy//x%20y/"),
            (
                "/api/v1/namespaces/a/pods/http%3Ab:80/proxy/c",
                "/api/v1/namespaces/a/pods/http%3Ab:80/proxy|/c",
            ),
            ("/api/v1/namespaces/a/pods%2Fb%2Fproxy/c/d/e", "invalid path"),
        ];
        for (path, expect) in rows {
            let info = RequestInfo::parse("GET", &decode(path, false), "");
            let found = match split_path(path, &info) {
                Ok((prefix, rest)) => format!("{prefix}|{rest}"),
                Err(error) => error.to_string(),
            };
            assert_eq!(found, expect, "{path}");
        }
    }
}
