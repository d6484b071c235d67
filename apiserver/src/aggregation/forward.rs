//! A client's request to an API server behind this one, and the answer, both streamed as they come.
//!
//! Errors are plain text, as in stock: clients take these for a server that is not there, not for an answer of its own.

use std::time::Duration;

use balsa_schema::error::ApiError;
use http::header::{HOST, LOCATION, UPGRADE};
use http::uri::{PathAndQuery, Uri};
use http::{HeaderValue, Request, Response, StatusCode};
use http_body_util::BodyExt;
use hyper::body::Incoming;

use super::headers;
use crate::backends::backend::Backend;
use crate::backends::link::Link;
use crate::body::{self, Answer, BoxError};
use crate::outbound::headers::{HOP, forget_origins, onward_headers};
use crate::outbound::tunnel;
use crate::pipeline::Api;
use crate::request::{RequestInfo, User};
use crate::{limits, serving};

/// Subresources that last as long as their client wants.
const LASTING: &[&str] = &["attach", "exec", "proxy", "log", "portforward"];

pub async fn forward(
    api: &Api,
    backend: &Backend,
    request: Request<Incoming>,
    info: &RequestInfo,
    user: &User,
) -> Result<Answer, ApiError> {
    if !backend.is_available() {
        return Ok(unavailable("service unavailable"));
    }
    let link = match &backend.link {
        Ok(link) => link,
        Err(why) => return Ok(body::text(StatusCode::INTERNAL_SERVER_ERROR, format!("{why}\n"))),
    };
    let base = match backend.service.url(&api.cache, api.aggregation.routes_to_endpoints) {
        Ok(base) => base,
        Err(why) => {
            tracing::warn!(api_service = backend.name, why, "an API service cannot be reached");
            return Ok(unavailable("service unavailable"));
        }
    };
    forward_over(api, link, &base, request, info, user).await
}

/// `base` is the server's address as a URL.
pub async fn forward_over(
    api: &Api,
    link: &Link,
    base: &str,
    request: Request<Incoming>,
    info: &RequestInfo,
    user: &User,
) -> Result<Answer, ApiError> {
    let config = &api.aggregation;
    let (parts, incoming) = request.into_parts();
    let mut onward = Request::new(incoming.map_err(BoxError::from).boxed_unsync());
    *onward.method_mut() = parts.method.clone();
    *onward.uri_mut() = at(base, parts.uri.path_and_query())?;
    *onward.headers_mut() = onward_headers(&parts.headers, "");
    onward.headers_mut().remove(HOST);
    headers::forget_client(onward.headers_mut(), config.request_headers.as_ref());
    headers::tell(onward.headers_mut(), user).map_err(ApiError::internal)?;
    serving::hand_on_trace(onward.headers_mut());
    let is_upgrade = parts.headers.contains_key(UPGRADE);
    let asked = async { if is_upgrade { link.upgrade(onward).await } else { link.send(onward).await } };
    let asked = match patience(api, info, is_upgrade) {
        Some(patience) => tokio::time::timeout(patience, asked).await,
        None => Ok(asked.await),
    };
    let mut response = match asked {
        Ok(Ok(response)) => response,
        Ok(Err(why)) => return Ok(unavailable(&format!("error trying to reach service: {why}"))),
        Err(_) if is_discovery(info) => {
            return Ok(unavailable("error trying to reach service: context deadline exceeded"));
        }
        Err(_) => return Err(ApiError::timeout("request did not complete within the allotted timeout")),
    };
    if response.status() == StatusCode::SWITCHING_PROTOCOLS && is_upgrade {
        // The handle of our client's side lives in the parts of its request.
        let open = parts.extensions.clone();
        let client = hyper::upgrade::on(Request::from_parts(parts, ()));
        tunnel::start(client, hyper::upgrade::on(&mut response), open);
    }
    Ok(passed_on(response, config.rejects_redirects))
}

/// How long the head of the answer may take; None: as long as it wants.
fn patience(api: &Api, info: &RequestInfo, is_upgrade: bool) -> Option<Duration> {
    let lasts = info.verb == "watch" || LASTING.contains(&info.subresource.as_str());
    if is_upgrade || lasts {
        return None;
    }
    Some(if is_discovery(info) { limits::BACKEND_DISCOVERY_TIMEOUT } else { api.timing.request_timeout })
}

/// `/apis/GROUP/VERSION`: clients ask for that of all versions, and must not wait for one.
fn is_discovery(info: &RequestInfo) -> bool {
    !info.is_resource_request && info.path.starts_with("/apis/")
}

fn at(base: &str, path: Option<&PathAndQuery>) -> Result<Uri, ApiError> {
    let path = path.map_or("/", PathAndQuery::as_str);
    format!("{base}{path}").parse().map_err(|_| ApiError::bad_request("invalid path"))
}

fn passed_on(response: Response<Incoming>, rejects_redirects: bool) -> Answer {
    if rejects_redirects && response.status().is_redirection() && response.headers().contains_key(LOCATION) {
        let why = "the backend attempted to redirect this request, which is not permitted";
        return body::text(StatusCode::BAD_GATEWAY, why);
    }
    let mut answer = response.map(|body| body.map_err(BoxError::from).boxed_unsync());
    let headers = answer.headers_mut();
    for name in HOP {
        headers.remove(*name);
    }
    forget_origins(headers);
    answer
}

fn unavailable(why: &str) -> Answer {
    let mut answer = body::text(StatusCode::SERVICE_UNAVAILABLE, format!("{why}\n"));
    answer.headers_mut().insert("x-content-type-options", HeaderValue::from_static("nosniff"));
    answer
}
