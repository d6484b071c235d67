//! One request: finds its route, and answers with a redirect, an error, or the response of a backend.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use http::header::UPGRADE;
use http::request::Parts;
use http::{Method, Request, Response, StatusCode, Version};
use http_body::Body as _;
use http_body_util::{BodyExt, LengthLimitError, Limited};
use hyper::body::Incoming;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};

use super::body::{Body, Bounded, plain};
use super::connection::Connection;
use super::idle::IdleLimit;
use super::target::Target;
use super::verbatim::{self, Verbatim};
use super::{Proxy, headers};
use crate::access::Access;
use crate::limits::PATTERN_PATH_BYTES;
use crate::table::{self, Endpoints, Route, Rule};

type Outcome<B> = Result<Response<B>, StatusCode>;

/// `sent` is the path and query as the client wrote them.
pub async fn answer(connection: &Arc<Connection>, request: Request<Incoming>, sent: &str) -> Response<Body> {
    let (method, uri) = (request.method().clone(), request.uri().clone());
    let mut response = exchange(connection, request, sent).await.unwrap_or_else(plain);
    if method == Method::HEAD {
        *response.body_mut() = Body::default();
    }
    tracing::debug!(client = %connection.client, %method, path = uri.path(), status = response.status().as_u16(), "request");
    response
}

async fn exchange(connection: &Arc<Connection>, request: Request<Incoming>, sent: &str) -> Outcome<Body> {
    let (mut head, body) = request.into_parts();
    if head.method == Method::CONNECT {
        return Err(StatusCode::METHOD_NOT_ALLOWED);
    }
    let target = Target::of(&head, sent, connection).ok_or(StatusCode::BAD_REQUEST)?;
    set_uri(&mut head, sent)?;
    let upgrade = head.extensions.remove::<OnUpgrade>().filter(|_| headers::wants_websocket(&head));
    headers::prepare_request(&mut head.headers, &target, connection)?;
    if upgrade.is_some() {
        headers::add_websocket(&mut head.headers);
    }
    let (route, access_rules) = find_route(connection, &target, &head)?;
    // This comes first, so that a browser is never asked for a password without TLS.
    if let Some((code, location)) = target.redirect(&route, connection) {
        return redirect(&route.rule, code, &location);
    }
    let authorizer = &connection.proxy.authorizer;
    if let Some(refusal) = authorizer.refusal(&access_rules, connection.client, &mut head.headers).await {
        return Ok(refusal);
    }
    if let Some(location) = target.rewritten_url(&route) {
        return redirect(&route.rule, StatusCode::FOUND.as_u16(), &location);
    }
    if route.rule.body_bytes.is_some_and(|limit| body.size_hint().lower() > limit) {
        return Err(StatusCode::PAYLOAD_TOO_LARGE);
    }
    set_uri(&mut head, &target.forwarded(&route).ok_or(StatusCode::BAD_REQUEST)?)?;
    if let Some(host) = &route.rule.rewrite.hostname {
        headers::set(&mut head.headers, "host", host)?;
    }
    forward(connection, &route.rule, Request::from_parts(head, body), upgrade).await
}

fn set_uri(head: &mut Parts, path_and_query: &str) -> Result<(), StatusCode> {
    let path_and_query = [if path_and_query.starts_with('/') { "" } else { "/" }, path_and_query].concat();
    head.extensions.remove::<Verbatim>();
    head.uri = match path_and_query.parse() {
        Ok(uri) => uri,
        Err(_) => {
            let escaped = verbatim::escaped(&path_and_query);
            head.extensions.insert(Verbatim(path_and_query));
            escaped.parse().or(Err(StatusCode::BAD_REQUEST))?
        }
    };
    Ok(())
}

fn redirect(rule: &Rule, code: u16, location: &str) -> Outcome<Body> {
    let mut response = plain(StatusCode::from_u16(code).or(Err(StatusCode::INTERNAL_SERVER_ERROR))?);
    headers::set(response.headers_mut(), "location", location)?;
    headers::edit(response.headers_mut(), rule.edits.response.iter());
    Ok(response)
}

/// Returns a copy, so that a long request does not keep a whole table alive.
fn find_route(
    connection: &Connection,
    target: &Target,
    head: &Parts,
) -> Result<(Route, Vec<Arc<Access>>), StatusCode> {
    let (table, server_name) = (connection.proxy.table.load(), connection.server_name.as_ref());
    let port = table.get(&connection.local.port()).ok_or(StatusCode::NOT_FOUND)?;
    // The port may have changed its protocol since the connection was made.
    if port.is_tls != server_name.is_some()
        || server_name.is_some_and(|name| port.is_misdirected(&target.host, name))
    {
        return Err(StatusCode::MISDIRECTED_REQUEST);
    }
    let routes = port.routes(&target.host);
    if target.path.len() > PATTERN_PATH_BYTES && routes.iter().any(|route| route.when.pattern.is_some()) {
        return Err(StatusCode::URI_TOO_LONG);
    }
    let route = routes.iter().copied().find(|route| route.when.accepts(&target.canonical_path, head));
    let route = route.cloned().ok_or(StatusCode::NOT_FOUND)?;
    Ok((route, table::access_rules(&routes, &target.path, &target.canonical_path, head)))
}

async fn forward(
    connection: &Arc<Connection>,
    rule: &Rule,
    mut request: Request<Incoming>,
    upgrade: Option<OnUpgrade>,
) -> Outcome<Body> {
    let proxy = &connection.proxy;
    let backend = rule.backend(rand::random()).ok_or(StatusCode::INTERNAL_SERVER_ERROR)?;
    let endpoints = backend.endpoints.as_ref().map_err(|status| *status)?;
    let _seat = proxy.requests.take(connection.client).ok_or(StatusCode::SERVICE_UNAVAILABLE)?;
    headers::edit_request(request.headers_mut(), rule.edits.request.iter().chain(&backend.edits.request))?;
    let deadline = rule.timeout.map(|timeout| Instant::now() + timeout);
    let mut response = send(proxy, endpoints, request, deadline, rule.body_bytes).await?;
    let upgrade = upgrade.filter(|_| headers::has_token(response.headers(), UPGRADE, "websocket"));
    headers::remove_hop_by_hop(response.headers_mut());
    headers::edit(response.headers_mut(), rule.edits.response.iter().chain(&backend.edits.response));
    // A backend with HTTP/1.0 must not end the client's keep-alive.
    *response.version_mut() = Version::HTTP_11;
    if response.status() == StatusCode::SWITCHING_PROTOCOLS {
        let ends = [upgrade.ok_or(StatusCode::BAD_GATEWAY)?, hyper::upgrade::on(&mut response)];
        proxy
            .tasks
            .spawn(connection.stop.clone().run_until_cancelled_owned(tunnel(connection.clone(), ends)));
        headers::add_websocket(response.headers_mut());
    }
    let deadline = deadline.map(|deadline| Box::pin(sleep_until(deadline)));
    Ok(response.map(|inner| Bounded { inner, deadline, _seat }.boxed()))
}

/// Without a deadline, the wait begins anew with each piece of the request, so that an upload may take any time.
async fn send(
    proxy: &Proxy,
    endpoints: &Endpoints,
    request: Request<Incoming>,
    deadline: Option<Instant>,
    body_bytes: Option<u64>,
) -> Outcome<Incoming> {
    let (head, body) = request.into_parts();
    let upload = Arc::new(Upload::default());
    let body = (!body.is_end_stream()).then(|| upload.clone().follow(body, body_bytes));
    let mut response = pin!(proxy.upstream.send(endpoints, head, body));
    loop {
        let deadline = deadline.unwrap_or_else(|| Instant::now() + proxy.response_timeout);
        tokio::select! {
            response = &mut response => {
                let is_too_large = upload.is_too_large.load(Ordering::Acquire);
                return if is_too_large { Err(StatusCode::PAYLOAD_TOO_LARGE) } else { response };
            }
            () = sleep_until(deadline) => return Err(StatusCode::GATEWAY_TIMEOUT),
            () = upload.progress.notified() => {}
        }
    }
}

/// The state of a request's body, which another task reads.
#[derive(Default)]
struct Upload {
    progress: Notify,
    is_too_large: AtomicBool,
}

impl Upload {
    fn follow(self: Arc<Self>, body: Incoming, limit: Option<u64>) -> Body {
        let limit = limit.and_then(|bytes| usize::try_from(bytes).ok()).unwrap_or(usize::MAX);
        let upload = self.clone();
        let body = Limited::new(body, limit).map_frame(move |mut frame| {
            upload.progress.notify_one();
            frame.trailers_mut().into_iter().for_each(headers::remove_claims);
            frame
        });
        let body = body.map_err(move |error| {
            self.is_too_large.store(error.is::<LengthLimitError>(), Ordering::Release);
            error
        });
        body.boxed()
    }
}

/// Holds `connection`, so that a websocket counts towards `--max-connections`.
async fn tunnel(connection: Arc<Connection>, [client, backend]: [OnUpgrade; 2]) {
    let Ok((client, backend)) = tokio::try_join!(client, backend) else { return };
    let mut backend = IdleLimit::new(TokioIo::new(backend), connection.proxy.idle_timeout);
    if let Err(error) = tokio::io::copy_bidirectional(&mut TokioIo::new(client), &mut backend).await {
        tracing::debug!(client = %connection.client, %error, "websocket ended");
    }
}
