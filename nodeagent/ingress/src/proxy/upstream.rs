//! Sends a request to one of a backend's endpoints.
//!
//! HTTP/1 uses hyper-util's pool. That pool connects to the authority of the URL, which in HTTP/2 must be the client's
//! host, so each h2c endpoint has one shared connection here.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;

use http::header::{CONTENT_LENGTH, HOST, TRANSFER_ENCODING, UPGRADE};
use http::request::Parts;
use http::{HeaderValue, Request, Response, StatusCode, Version};
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper::client::conn::http2::{self, SendRequest};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use tokio::net::TcpStream;

use super::body::{Body, BoxError, Unsent};
use super::verbatim::{self, Unmasking, Verbatim};
use crate::limits::{
    BACKEND_PING, BACKEND_WINDOW_BYTES, CONNECT_ATTEMPTS, CONNECT_TIMEOUT, HEAD_BYTES, POOL_IDLE,
    POOL_PER_ENDPOINT, WINDOW_BYTES,
};
use crate::table::{Endpoints, Table};

/// It is locked while it connects, so that requests that arrive together make one connection.
type Shared = Arc<tokio::sync::Mutex<Option<SendRequest<Body>>>>;

pub struct Upstream {
    http1: Client<HttpConnector, Body>,
    h2c: parking_lot::Mutex<BTreeMap<SocketAddr, Shared>>,
}

struct Failure {
    cause: BoxError,
    /// The endpoint got nothing and the body is unread, so another endpoint may be asked.
    may_retry: bool,
}

impl Failure {
    fn last(cause: impl Into<BoxError>) -> Self {
        Self { cause: cause.into(), may_retry: false }
    }

    fn unreachable(cause: impl Into<BoxError>) -> Self {
        Self { cause: cause.into(), may_retry: true }
    }
}

impl Upstream {
    pub fn new() -> Self {
        let mut connector = HttpConnector::new();
        connector.set_nodelay(true);
        connector.set_connect_timeout(Some(CONNECT_TIMEOUT));
        let http1 = Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(POOL_IDLE)
            .pool_max_idle_per_host(POOL_PER_ENDPOINT)
            .http1_max_buf_size(HEAD_BYTES as usize)
            .build(connector);
        Self { http1, h2c: parking_lot::Mutex::default() }
    }

    /// Forgets the h2c connections that `table` has no use for. Their requests go on to their end.
    pub fn retain(&self, table: &Table) {
        let routes = table.values().flat_map(|port| {
            let of_gateways = port.listeners.values().flat_map(|listener| listener.routes.values());
            of_gateways.chain(port.ingresses.routes.values()).flatten().chain(&port.ingresses.default)
        });
        let endpoints = routes.flat_map(|route| &route.rule.backends).flat_map(|backend| &backend.endpoints);
        let used: BTreeSet<_> = endpoints.filter(|it| it.is_h2c).flat_map(|it| &it.ready).collect();
        self.h2c.lock().retain(|address, _| used.contains(address));
    }

    /// `head` has a path as its URL, and a Host header.
    pub async fn send(
        &self,
        endpoints: &Endpoints,
        head: Parts,
        body: Option<Body>,
    ) -> Result<Response<Incoming>, StatusCode> {
        if endpoints.ready.is_empty() {
            return Err(StatusCode::SERVICE_UNAVAILABLE);
        }
        let (has_body, body) = (body.is_some(), Unsent::new(body));
        let (later, first) = endpoints.ready.split_at(rand::random_range(0..endpoints.ready.len()));
        for address in first.iter().chain(later).take(CONNECT_ATTEMPTS) {
            let outcome = if endpoints.is_h2c && !head.headers.contains_key(UPGRADE) {
                self.send_h2c(*address, head.clone(), body.offer()).await
            } else {
                self.send_http1(*address, head.clone(), has_body.then(|| body.offer())).await
            };
            let Failure { cause, may_retry } = match outcome {
                Ok(response) => return Ok(response),
                Err(failure) => failure,
            };
            tracing::debug!(%address, ?cause, "an endpoint failed");
            if !may_retry {
                break;
            }
        }
        Err(StatusCode::BAD_GATEWAY)
    }

    async fn send_http1(
        &self,
        address: SocketAddr,
        mut head: Parts,
        body: Option<Body>,
    ) -> Result<Response<Incoming>, Failure> {
        head.version = Version::HTTP_11;
        // hyper would drop the body of a GET whose length is unknown.
        if body.is_some() && !head.headers.contains_key(CONTENT_LENGTH) {
            head.headers.insert(TRANSFER_ENCODING, HeaderValue::from_static("chunked"));
        }
        let mut request = Request::from_parts(head, body.unwrap_or_default());
        if let Some(Verbatim(target)) = request.extensions_mut().remove::<Verbatim>() {
            return send_verbatim(address, request, &target).await;
        }
        *request.uri_mut() = format!("http://{address}{}", request.uri()).parse().map_err(Failure::last)?;
        let response = self.http1.request(request).await;
        response.map_err(|error| Failure { may_retry: error.is_connect(), cause: error.into() })
    }

    async fn send_h2c(
        &self,
        address: SocketAddr,
        mut head: Parts,
        body: Body,
    ) -> Result<Response<Incoming>, Failure> {
        let host = head.headers.remove(HOST).and_then(|host| host.to_str().map(str::to_owned).ok());
        head.version = Version::HTTP_2;
        head.uri = format!("http://{}{}", host.unwrap_or_else(|| address.to_string()), head.uri)
            .parse()
            .map_err(Failure::last)?;
        let sender = tokio::time::timeout(CONNECT_TIMEOUT, self.connect_h2c(address)).await;
        let mut sender = sender.unwrap_or_else(|late| Err(late.into())).map_err(Failure::unreachable)?;
        sender.send_request(Request::from_parts(head, body)).await.map_err(Failure::last)
    }

    async fn connect_h2c(&self, address: SocketAddr) -> Result<SendRequest<Body>, BoxError> {
        let shared = self.h2c.lock().entry(address).or_default().clone();
        let mut shared = shared.lock().await;
        if let Some(sender) = shared.as_ref().filter(|sender| !sender.is_closed()) {
            return Ok(sender.clone());
        }
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let (sender, connection) = http2::Builder::new(TokioExecutor::new())
            .timer(TokioTimer::new())
            .keep_alive_interval(BACKEND_PING)
            .max_header_list_size(HEAD_BYTES)
            .max_send_buf_size(HEAD_BYTES as usize)
            .initial_stream_window_size(WINDOW_BYTES)
            .initial_connection_window_size(BACKEND_WINDOW_BYTES)
            .handshake(TokioIo::new(stream))
            .await?;
        balsa_base::task::spawn(connection);
        Ok(shared.insert(sender).clone())
    }
}

/// Uses a connection of its own, on which the request line is certain to come first.
async fn send_verbatim(
    address: SocketAddr,
    mut request: Request<Body>,
    target: &str,
) -> Result<Response<Incoming>, Failure> {
    *request.uri_mut() = verbatim::masked(target).parse().map_err(Failure::last)?;
    let target = target.split('#').next().unwrap_or_default();
    let start = format!("{} {target}", request.method()).into();
    let stream = tokio::time::timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await;
    let stream = stream.map_err(Failure::unreachable)?.map_err(Failure::unreachable)?;
    stream.set_nodelay(true).map_err(Failure::unreachable)?;
    let mut builder = http1::Builder::new();
    let handshake =
        builder.max_buf_size(HEAD_BYTES as usize).handshake(TokioIo::new(Unmasking { stream, start }));
    let (mut sender, connection) = handshake.await.map_err(Failure::unreachable)?;
    balsa_base::task::spawn(connection.with_upgrades());
    sender.send_request(request).await.map_err(Failure::last)
}
