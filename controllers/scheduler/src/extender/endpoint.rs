//! Posts JSON to one extender, within a time and a size, over connections that are kept.

use std::time::Duration;

use balsa_base::http_client::{SendRequest, handshake};
use bytes::Bytes;
use http::header::{CONTENT_TYPE, HOST};
use http::uri::Authority;
use http::{Request, StatusCode, Uri};
use http_body_util::{BodyExt, Full, Limited};
use parking_lot::Mutex;
use rustls::pki_types::ServerName;
use serde_json::Value;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::tls::TlsEntry;
use crate::limits::{EXTENDER_ANSWER_BYTES, EXTENDER_IDLE_CONNECTIONS};

pub type Failure = Box<dyn std::error::Error + Send + Sync>;
type Connection = SendRequest<Full<Bytes>>;

pub struct Endpoint {
    authority: Authority,
    path: String,
    tls: Option<(TlsConnector, ServerName<'static>)>,
    timeout: Duration,
    idle: Mutex<Vec<Connection>>,
}

impl Endpoint {
    pub fn new(url: &str, tls: &TlsEntry, timeout: Duration) -> Result<Self, String> {
        let wrong = || "urlPrefix must look like http://host:port/path or https://host:port/path".to_owned();
        let url: Uri = url.parse().map_err(|_| wrong())?;
        let authority =
            url.authority().filter(|authority| !authority.as_str().contains('@')).ok_or_else(wrong)?.clone();
        let tls = match (url.scheme_str(), url.query()) {
            (Some("http"), None) if *tls == TlsEntry::default() => None,
            (Some("http"), None) => return Err("tlsConfig needs a urlPrefix with https://".to_owned()),
            (Some("https"), None) => {
                Some(tls.connector(host_of(&authority)).map_err(|error| format!("tlsConfig: {error}"))?)
            }
            _ => return Err(wrong()),
        };
        Ok(Self {
            authority,
            path: url.path().trim_end_matches('/').to_owned(),
            tls,
            timeout,
            idle: Mutex::default(),
        })
    }

    pub async fn post(&self, verb: &str, question: &Value) -> Result<Value, Failure> {
        let request = Request::post(format!("{}/{verb}", self.path))
            .header(HOST, self.authority.as_str())
            .header(CONTENT_TYPE, "application/json")
            .body(Full::from(serde_json::to_vec(question)?))?;
        let answer = tokio::time::timeout(self.timeout, self.exchange(request)).await;
        Ok(serde_json::from_slice(&answer.map_err(|_| format!("no answer within {:?}", self.timeout))??)?)
    }

    async fn exchange(&self, request: Request<Full<Bytes>>) -> Result<Bytes, Failure> {
        let mut connection = self.connection().await?;
        let response = connection.send_request(request).await?;
        if response.status() != StatusCode::OK {
            return Err(format!("code {}", response.status().as_u16()).into());
        }
        let body = Limited::new(response.into_body(), EXTENDER_ANSWER_BYTES).collect().await?.to_bytes();
        let mut idle = self.idle.lock();
        if idle.len() < EXTENDER_IDLE_CONNECTIONS {
            idle.push(connection);
        }
        Ok(body)
    }

    async fn connection(&self) -> Result<Connection, Failure> {
        let kept = self.idle.lock().pop();
        if let Some(mut kept) = kept
            && kept.ready().await.is_ok()
        {
            return Ok(kept);
        }
        let port = self.authority.port_u16().unwrap_or(if self.tls.is_some() { 443 } else { 80 });
        let tcp = TcpStream::connect((host_of(&self.authority), port)).await?;
        tcp.set_nodelay(true)?;
        Ok(match &self.tls {
            Some((connector, name)) => handshake(connector.connect(name.clone(), tcp).await?).await?,
            None => handshake(tcp).await?,
        })
    }
}

fn host_of(authority: &Authority) -> &str {
    authority.host().trim_matches(['[', ']'])
}
