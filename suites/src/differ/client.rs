//! An administrator's HTTPS connection to a server on loopback.

use std::net::Ipv4Addr;
use std::sync::Arc;

use anyhow::{Context, Result, anyhow, ensure};
use balsa_base::http_client::{self, SendRequest};
use bytes::Bytes;
use http::Method;
use http_body_util::{BodyExt, Full, Limited};
use serde_json::Value;
use tokio::net::TcpStream;
use tokio::time::Instant;

use super::limits;

pub(super) const JSON: &str = "application/json";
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

pub(super) struct Reply {
    pub code: u16,
    pub body: Bytes,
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
    pub fn is_success(&self) -> bool {
        (200..300).contains(&self.code)
    }

    /// A body that is not JSON becomes a string.
    pub fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_else(|_| String::from_utf8_lossy(&self.body).into())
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

    async fn exchange(&mut self, request: &Request) -> Result<Reply> {
        let mut connection = self.connect().await?;
        let mut head = http::Request::builder()
            .method(&request.method)
            .uri(&request.path)
            .header("host", "localhost")
            .header("user-agent", "differ")
            .header("authorization", format!("Bearer {}", self.token))
            .header("content-type", request.content_type)
            .header("accept", request.accept);
        if let Some(user) = &request.user {
            head = head.header("impersonate-user", user);
        }
        let response = connection.send_request(head.body(Full::new(request.body.clone()))?).await?;
        let code = response.status().as_u16();
        let body = Limited::new(response.into_body(), limits::ANSWER_BYTES).collect().await;
        self.connection = Some(connection);
        Ok(Reply { code, body: body.map_err(|error| anyhow!(error))?.to_bytes() })
    }

    async fn connect(&mut self) -> Result<SendRequest<Full<Bytes>>> {
        if let Some(mut connection) = self.connection.take()
            && connection.ready().await.is_ok()
        {
            return Ok(connection);
        }
        let stream = TcpStream::connect((Ipv4Addr::LOCALHOST, self.port)).await?;
        stream.set_nodelay(true)?;
        // The server is a child of this process, on a reserved port, with a certificate that it made itself.
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let tls = tokio_rustls::TlsConnector::from(Arc::new(balsa_base::unverified::client_config(provider)));
        let stream = tls.connect("localhost".try_into()?, stream).await?;
        Ok(http_client::handshake(stream).await?)
    }
}
