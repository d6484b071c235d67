//! One request: finds its route, and answers with a redirect, an error, or the response of a backend.

use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use http::header::SET_COOKIE;
use http::request::Parts;
use http::{Method, Request, Response, StatusCode, Version};
use http_body::Body as _;
use http_body_util::{BodyExt, LengthLimitError, Limited};
use hyper::body::Incoming;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};

use super::authorize::Verdict;
use super::body::{Body, Bounded, plain};
use super::connection::Connection;
use super::target::Target;
use super::upgrade::Offer;
use super::verbatim::{self, Verbatim};
use super::{Proxy, headers};
use crate::access::Access;
use crate::endpoints::Endpoints;
use crate::limits::PATTERN_PATH_BYTES;
use crate::table::{self, Route, Rule};

type Outcome<B> = Result<Response<B>, StatusCode>;

/// A request's route, and what it must pass on the way.
struct Routed<'a> {
    connection: &'a Arc<Connection>,
    target: Target,
    route: Route,
    access_rules: Vec<Arc<Access>>,
}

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
    let offer = Offer::take(&mut head);
    let claimed_addresses = headers::claimed_addresses(&head.headers);
    headers::prepare_request(&mut head.headers, &target, connection)?;
    // An HTTPRoute may match on these headers.
    if let Some(offer) = offer.as_ref().filter(|offer| offer.is_websocket) {
        offer.add_to(&mut head.headers)?;
    }
    let (route, access_rules) = find_route(connection, &target, &head)?;
    if route.rule.ingress_namespace.is_some() {
        headers::prepare_for_ingress(&mut head.headers, connection.scheme(), &claimed_addresses)?;
    }
    let offer = offer.filter(|offer| offer.is_websocket || route.rule.passes_any_upgrade);
    let cors = route.rule.cors.clone();
    let origin = cors.as_ref().and_then(|cors| cors.allowed_origin(&head.headers));
    // Browsers send no credentials with a preflight request, so it is answered before the access rules.
    let mut response = if origin.is_some() && head.method == Method::OPTIONS {
        let mut response = Response::new(Body::default());
        *response.status_mut() = StatusCode::NO_CONTENT;
        response
    } else {
        Routed { connection, target, route, access_rules }
            .admit(head, body, offer)
            .await
            .unwrap_or_else(plain)
    };
    if let Some(cors) = cors {
        cors.add_headers(origin, response.headers_mut());
    }
    Ok(response)
}

impl Routed<'_> {
    async fn admit(&self, mut head: Parts, body: Incoming, offer: Option<Offer>) -> Outcome<Body> {
        let Self { connection, target, route, access_rules } = self;
        let values = target.values(&head.method, connection);
        if let Some(fixed) = &route.rule.fixed_redirect {
            return redirect(&route.rule, fixed.status.as_u16(), &fixed.location.fill(&values));
        }
        // This precedes the access rules, so that a browser is never asked for a password without TLS.
        if let Some((code, location)) = target.redirect(route, connection) {
            return redirect(&route.rule, code, &location);
        }
        if route.rule.body_bytes.is_some_and(|limit| body.size_hint().lower() > limit) {
            return Err(StatusCode::PAYLOAD_TOO_LARGE);
        }
        let authorizer = &connection.proxy.authorizer;
        let own = route.rule.access.as_ref();
        let cookies = match authorizer.check(access_rules, own, connection, &values, &mut head.headers).await
        {
            Verdict::Passed(cookies) => cookies,
            Verdict::Refused(response) => return Ok(response),
        };
        let mut response = self.rewrite(head, body, offer).await.unwrap_or_else(plain);
        cookies.add_to(&mut response);
        Ok(response)
    }

    async fn rewrite(&self, mut head: Parts, body: Incoming, offer: Option<Offer>) -> Outcome<Body> {
        let Self { connection, target, route, .. } = self;
        if let Some(location) = target.rewritten_url(route) {
            return redirect(&route.rule, StatusCode::FOUND.as_u16(), &location);
        }
        set_uri(&mut head, &target.forwarded(route).ok_or(StatusCode::BAD_REQUEST)?)?;
        if let Some(host) = &route.rule.rewrite.hostname {
            headers::set(&mut head.headers, "host", host)?;
        }
        if let Some(offer) = &offer {
            offer.add_to(&mut head.headers)?;
        }
        forward(connection, &route.rule, Request::from_parts(head, body), offer).await
    }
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
    offer: Option<Offer>,
) -> Outcome<Body> {
    let proxy = &connection.proxy;
    let backend = rule.backend(rand::random()).ok_or(StatusCode::INTERNAL_SERVER_ERROR)?;
    let endpoints = backend.endpoints.as_ref().map_err(|status| *status)?;
    let _seat = proxy.requests.take(connection.client).ok_or(StatusCode::SERVICE_UNAVAILABLE)?;
    headers::edit_request(request.headers_mut(), rule.edits.request.iter().chain(&backend.edits.request))?;
    let deadline = rule.timeout.map(|timeout| Instant::now() + timeout);
    let read_timeout = rule.timeouts.read.map(|timeout| connection.extensions.add(timeout));
    let _send_timeout = rule.timeouts.send.map(|timeout| connection.extensions.add(timeout));
    let session =
        rule.affinity.as_ref().map(|affinity| affinity.session(request.headers(), &endpoints.ready));
    let first = session.as_ref().and_then(|session| session.endpoint);
    let mut response = Sending { proxy, rule, endpoints, first, deadline }.send(request).await?;
    let offer = offer.and_then(|offer| offer.accepted_by(response.headers()));
    headers::remove_hop_by_hop(response.headers_mut());
    headers::edit(response.headers_mut(), rule.edits.response.iter().chain(&backend.edits.response));
    if let Some((affinity, session)) = rule.affinity.as_ref().zip(session)
        && let Some(answered) = response.extensions().get::<SocketAddr>().copied()
        && let Some(cookie) = affinity.set_cookie(session, answered, connection.server_name.is_some())
    {
        response.headers_mut().append(SET_COOKIE, cookie);
    }
    // A backend with HTTP/1.0 must not end the client's keep-alive.
    *response.version_mut() = Version::HTTP_11;
    if response.status() == StatusCode::SWITCHING_PROTOCOLS {
        let offer = offer.ok_or(StatusCode::BAD_GATEWAY)?;
        offer.add_to(response.headers_mut())?;
        let tunnel = offer.tunnel(hyper::upgrade::on(&mut response), connection.clone(), rule.timeouts.read);
        proxy.tasks.spawn(connection.stop.clone().run_until_cancelled_owned(tunnel));
    }
    let deadline = deadline.map(|deadline| Box::pin(sleep_until(deadline)));
    Ok(response.map(|inner| Bounded { inner, deadline, read_timeout, read_timer: None, _seat }.boxed()))
}

/// The way of one request to its backend.
struct Sending<'a> {
    proxy: &'a Proxy,
    rule: &'a Rule,
    endpoints: &'a Endpoints,
    /// The index of the endpoint to try first.
    first: Option<usize>,
    deadline: Option<Instant>,
}

impl Sending<'_> {
    /// Without a deadline, the wait begins anew with each piece of the request, so that an upload may take any time.
    async fn send(self, request: Request<Incoming>) -> Outcome<Incoming> {
        let Self { proxy, rule, endpoints, first, deadline } = self;
        let read_timeout = rule.timeouts.read.unwrap_or(proxy.response_timeout);
        let (head, body) = request.into_parts();
        let upload = Arc::new(Upload::default());
        let body = (!body.is_end_stream()).then(|| upload.clone().follow(body, rule.body_bytes));
        let mut response = pin!(proxy.upstream.send(endpoints, first, head, body));
        loop {
            let send_timeout = rule.timeouts.send.filter(|_| upload.is_running.load(Ordering::Acquire));
            let deadline = deadline.unwrap_or_else(|| Instant::now() + send_timeout.unwrap_or(read_timeout));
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
}

/// The state of a request's body, which another task reads.
#[derive(Default)]
struct Upload {
    progress: Notify,
    is_running: AtomicBool,
    is_too_large: AtomicBool,
}

/// Lives in the body, which hyper drops once it is sent.
struct Running(Arc<Upload>);

impl Upload {
    fn follow(self: Arc<Self>, body: Incoming, limit: Option<u64>) -> Body {
        let limit = limit.and_then(|bytes| usize::try_from(bytes).ok()).unwrap_or(usize::MAX);
        self.is_running.store(true, Ordering::Release);
        let running = Running(self.clone());
        let body = Limited::new(body, limit).map_frame(move |mut frame| {
            running.progress();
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

impl Running {
    fn progress(&self) {
        self.0.progress.notify_one();
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.0.is_running.store(false, Ordering::Release);
        self.progress();
    }
}
