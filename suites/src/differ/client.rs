//! An administrator's HTTPS connection to a server on loopback.

use std::net::Ipv4Addr;
use std::sync::Arc;

use anyhow::{Context, Result, anyhow, ensure};
use balsa_base::http_client::{self, SendRequest};
use bytes::Bytes;
use http::{HeaderMap, Method, Response};
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use hyper_util::rt::{TokioExecutor, TokioIo};
use serde_json::Value;
use tokio::net::TcpStream;
use tokio::time::Instant;
use tokio_rustls::client::TlsStream;

use super::limits;

pub(super) const JSON: &str = "application/json";
pub(super) const YAML: &str = "application/yaml";
pub(super) const MERGE_PATCH: &str = "application/merge-patch+json";
pub(super) const PROTOBUF: &str = "application/vnd.kubernetes.protobuf";

pub(super) struct Client {
    port: u16,
    token: String,
    connection: Option<SendRequest<Full<Bytes>>>,
}

pub(super) struct Request {
    pub method: Method,
    pub path: String,
    pub content_type: &'static str,
    pub accept: &'static str,
    /// The user to impersonate.
    pub user: Option<String>,
    pub body: Bytes,
}

#[derive(Default)]
pub(super) struct Reply {
    pub code: u16,
    pub headers: HeaderMap,
    pub body: Bytes,
    /// The types of a watch's events.
    pub events: Vec<String>,
}

impl Request {
    pub fn new(method: Method, path: &str, body: &Value) -> Self {
        let body = if body.is_null() { Bytes::new() } else { body.to_string().into() };
        Self { method, path: path.to_owned(), content_type: JSON, accept: JSON, user: None, body }
    }

    pub fn get(path: &str) -> Self {
        Self::new(Method::GET, path, &Value::Null)
    }
}

impl Reply {
    pub async fn read(response: Response<Incoming>) -> Result<Self> {
        let (head, body) = response.into_parts();
        let body =
            Limited::new(body, limits::ANSWER_BYTES).collect().await.map_err(|error| anyhow!(error))?;
        Ok(Self {
            code: head.status.as_u16(),
            headers: head.headers,
            body: body.to_bytes(),
            events: Vec::new(),
        })
    }

    pub fn is_success(&self) -> bool {
        (100..300).contains(&self.code)
    }

    /// A body that does not parse becomes a string.
    pub fn json(&self) -> Value {
        let parsed = match self.headers.get("content-type") {
            Some(media) if media == YAML => serde_saphyr::from_slice(&self.body).ok(),
            _ => serde_json::from_slice(&self.body).ok(),
        };
        parsed.unwrap_or_else(|| String::from_utf8_lossy(&self.body).into())
    }
}

impl Client {
    pub fn new(port: u16, token: String) -> Self {
        Self { port, token, connection: None }
    }

    pub async fn send(&mut self, request: &Request) -> Result<Reply> {
        let reply = tokio::time::timeout(limits::REQUEST, self.exchange(request)).await;
        reply.unwrap_or_else(|_| Err(anyhow!("timed out"))).with_context(|| request.path.clone())
    }

    /// The body of a request that must succeed.
    pub async fn expect(&mut self, request: &Request) -> Result<Value> {
        let reply = self.send(request).await?;
        ensure!(reply.is_success(), "{} {}: {} {}", request.method, request.path, reply.code, reply.json());
        Ok(reply.json())
    }

    /// Repeats a request until it succeeds with a body that meets the condition.
    pub async fn wait(&mut self, request: &Request, is_met: impl Fn(&Value) -> bool) -> Result<Value> {
        let deadline = Instant::now() + limits::WAIT;
        loop {
            match self.expect(request).await {
                Ok(body) if is_met(&body) => return Ok(body),
                last if Instant::now() > deadline => {
                    return last.and(Err(anyhow!("{} did not give the awaited answer", request.path)));
                }
                _ => tokio::time::sleep(limits::POLL_INTERVAL).await,
            }
        }
    }

    /// Sends a request on a connection of its own, and returns before the body has been read.
    pub async fn open(&self, request: &Request, transport: &str) -> Result<Response<Incoming>> {
        let mut head = self.head(request);
        if transport == "http2" {
            let stream = TokioIo::new(self.dial(b"h2").await?);
            let (mut sender, connection) =
                hyper::client::conn::http2::handshake(TokioExecutor::new(), stream).await?;
            balsa_base::task::spawn(connection);
            let head = head.uri(format!("https://localhost{}", request.path));
            return Ok(sender.send_request(head.body(Full::new(request.body.clone()))?).await?);
        }
        if transport == "websocket" {
            head = head
                .header("connection", "Upgrade")
                .header("upgrade", "websocket")
                .header("origin", "https://localhost")
                .header("sec-websocket-version", "13")
                .header("sec-websocket-key", "AAAAAAAAAAAAAAAAAAAAAA==");
        }
        let mut sender = http_client::handshake(self.dial(b"http/1.1").await?).await?;
        Ok(sender.send_request(head.body(Full::new(request.body.clone()))?).await?)
    }

    async fn exchange(&mut self, request: &Request) -> Result<Reply> {
        let mut connection = self.connect().await?;
        let response =
            connection.send_request(self.head(request).body(Full::new(request.body.clone()))?).await?;
        let reply = Reply::read(response).await;
        self.connection = Some(connection);
        reply
    }

    fn head(&self, request: &Request) -> http::request::Builder {
        let head = http::Request::builder()
            .method(&request.method)
            .uri(&request.path)
            .header("host", "localhost")
            .header("user-agent", "differ")
            .header("authorization", format!("Bearer {}", self.token))
            .header("content-type", request.content_type)
            .header("accept", request.accept);
        request.user.iter().fold(head, |head, user| head.header("impersonate-user", user))
    }

    async fn connect(&mut self) -> Result<SendRequest<Full<Bytes>>> {
        if let Some(mut connection) = self.connection.take()
            && connection.ready().await.is_ok()
        {
            return Ok(connection);
        }
        Ok(http_client::handshake(self.dial(b"http/1.1").await?).await?)
    }

    async fn dial(&self, protocol: &[u8]) -> Result<TlsStream<TcpStream>> {
        let stream = TcpStream::connect((Ipv4Addr::LOCALHOST, self.port)).await?;
        stream.set_nodelay(true)?;
        // The server is a child of this process, on a reserved port, with a certificate that it made itself.
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let mut config = balsa_base::unverified::client_config(provider);
        config.alpn_protocols = vec![protocol.to_vec()];
        Ok(tokio_rustls::TlsConnector::from(Arc::new(config))
            .connect("localhost".try_into()?, stream)
            .await?)
    }
}
