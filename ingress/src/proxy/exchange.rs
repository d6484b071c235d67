//! One request: finds its route, and answers with a redirect, an error, or the response of a backend.

use std::pin::pin;
use std::sync::Arc;

use http::header::{CONTENT_TYPE, UPGRADE};
use http::request::Parts;
use http::{HeaderValue, Method, Request, Response, StatusCode, Version};
use http_body::Body as _;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};

use super::body::{Body, Bounded, BoxError};
use super::connection::Connection;
use super::idle::IdleLimit;
use super::target::Target;
use super::{Proxy, headers};
use crate::table::{Endpoints, Route, Rule};

type Outcome<B> = Result<Response<B>, StatusCode>;

pub async fn answer(connection: &Arc<Connection>, request: Request<Incoming>) -> Response<Body> {
    let (method, uri) = (request.method().clone(), request.uri().clone());
    let mut response = exchange(connection, request).await.unwrap_or_else(plain);
    if method == Method::HEAD {
        *response.body_mut() = Body::default();
    }
    tracing::debug!(client = %connection.client, %method, path = uri.path(), status = response.status().as_u16(), "request");
    response
}

async fn exchange(connection: &Arc<Connection>, request: Request<Incoming>) -> Outcome<Body> {
    let (mut head, body) = request.into_parts();
    if head.method == Method::CONNECT {
        return Err(StatusCode::METHOD_NOT_ALLOWED);
    }
    let target = Target::of(&head, connection).ok_or(StatusCode::BAD_REQUEST)?;
    let upgrade = head.extensions.remove::<OnUpgrade>().filter(|_| headers::wants_websocket(&head));
    headers::prepare_request(&mut head.headers, &target, connection)?;
    if upgrade.is_some() {
        headers::add_websocket(&mut head.headers);
    }
    let route = find_route(connection, &target, &head)?;
    if let Some((code, location)) = target.redirect(&route, connection) {
        let mut response = plain(StatusCode::from_u16(code).or(Err(StatusCode::INTERNAL_SERVER_ERROR))?);
        headers::set(response.headers_mut(), "location", location)?;
        headers::edit(response.headers_mut(), route.rule.edits.response.iter());
        return Ok(response);
    }
    head.uri =
        target.path_and_query(&route, &route.rule.rewrite.path).parse().or(Err(StatusCode::BAD_REQUEST))?;
    if let Some(host) = &route.rule.rewrite.hostname {
        headers::set(&mut head.headers, "host", host)?;
    }
    forward(connection, &route.rule, Request::from_parts(head, body), upgrade).await
}

/// Returns a copy, so that a long request does not keep a whole table alive.
fn find_route(connection: &Connection, target: &Target, head: &Parts) -> Result<Route, StatusCode> {
    let (table, server_name) = (connection.proxy.table.load(), connection.server_name.as_ref());
    let port = table.get(&connection.local.port()).ok_or(StatusCode::NOT_FOUND)?;
    // The port may have changed its protocol since the connection was made.
    if port.is_tls != server_name.is_some()
        || server_name.is_some_and(|name| port.is_misdirected(&target.host, name))
    {
        return Err(StatusCode::MISDIRECTED_REQUEST);
    }
    port.route(&target.host, &target.path, head).cloned().ok_or(StatusCode::NOT_FOUND)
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
    let _seat = proxy.requests.clone().try_acquire_owned().or(Err(StatusCode::SERVICE_UNAVAILABLE))?;
    headers::edit_request(request.headers_mut(), rule.edits.request.iter().chain(&backend.edits.request))?;
    let deadline = rule.timeout.map(|timeout| Instant::now() + timeout);
    let mut response = send(proxy, endpoints, request, deadline).await?;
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
) -> Outcome<Incoming> {
    let (head, body) = request.into_parts();
    let progress = Arc::new(Notify::new());
    let body = (!body.is_end_stream()).then(|| upload(body, progress.clone()));
    let mut response = pin!(proxy.upstream.send(endpoints, head, body));
    loop {
        let deadline = deadline.unwrap_or_else(|| Instant::now() + proxy.response_timeout);
        tokio::select! {
            response = &mut response => return response,
            () = sleep_until(deadline) => return Err(StatusCode::GATEWAY_TIMEOUT),
            () = progress.notified() => {}
        }
    }
}

fn upload(body: Incoming, progress: Arc<Notify>) -> Body {
    let body = body.map_frame(move |mut frame| {
        progress.notify_one();
        frame.trailers_mut().into_iter().for_each(headers::remove_claims);
        frame
    });
    body.map_err(BoxError::from).boxed()
}

/// Holds `connection`, so that a websocket counts towards `--max-connections`.
async fn tunnel(connection: Arc<Connection>, [client, backend]: [OnUpgrade; 2]) {
    let Ok((client, backend)) = tokio::try_join!(client, backend) else { return };
    let mut backend = IdleLimit::new(TokioIo::new(backend), connection.proxy.idle_timeout);
    if let Err(error) = tokio::io::copy_bidirectional(&mut TokioIo::new(client), &mut backend).await {
        tracing::debug!(client = %connection.client, %error, "websocket ended");
    }
}

fn plain(status: StatusCode) -> Response<Body> {
    let mut response = Response::new(Full::from(format!("{status}\n")).map_err(BoxError::from).boxed());
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("text/plain"));
    response
}
