//! Passes a change of protocol between client and backend, and then their bytes. Source: RFC 9110 §7.8.

use std::sync::Arc;
use std::time::Duration;

use http::header::{CONNECTION, UPGRADE};
use http::request::Parts;
use http::{HeaderMap, HeaderValue, Method, StatusCode, Version};
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;

use super::connection::Connection;
use super::headers;
use super::idle::IdleLimit;
use crate::limits::UPGRADE_PROTOCOLS;

const WEBSOCKET: &str = "websocket";

/// The protocols to which a client is willing to switch.
pub struct Offer {
    protocols: Vec<String>,
    /// Every route passes this one. Only those of Ingresses pass the others.
    pub is_websocket: bool,
    client: OnUpgrade,
}

impl Offer {
    pub fn take(request: &mut Parts) -> Option<Self> {
        let client = request.extensions.remove::<OnUpgrade>()?;
        if request.version != Version::HTTP_11 || !headers::has_token(&request.headers, CONNECTION, "upgrade")
        {
            return None;
        }
        if request.method == Method::GET && headers::has_token(&request.headers, UPGRADE, WEBSOCKET) {
            return Some(Self { protocols: vec![WEBSOCKET.to_owned()], is_websocket: true, client });
        }
        let harmless = headers::tokens(&request.headers, UPGRADE).filter(|protocol| is_harmless(protocol));
        let protocols: Vec<String> = harmless.take(UPGRADE_PROTOCOLS).map(str::to_owned).collect();
        (!protocols.is_empty()).then_some(Self { protocols, is_websocket: false, client })
    }

    pub fn add_to(&self, headers: &mut HeaderMap) -> Result<(), StatusCode> {
        headers.insert(CONNECTION, HeaderValue::from_static("Upgrade"));
        headers::set(headers, "upgrade", self.protocols.join(", "))
    }

    /// Keeps the protocols that the backend has switched to. `None` if it names none of ours, or a harmful one too.
    pub fn accepted_by(mut self, response: &HeaderMap) -> Option<Self> {
        self.protocols.retain(|protocol| headers::has_token(response, UPGRADE, protocol));
        let is_safe = headers::tokens(response, UPGRADE).all(|it| it.is_empty() || is_harmless(it));
        (is_safe && !self.protocols.is_empty()).then_some(self)
    }

    /// Holds `connection`, so that a tunnel counts towards `--max-connections`.
    pub async fn tunnel(
        self,
        backend: OnUpgrade,
        connection: Arc<Connection>,
        read_timeout: Option<Duration>,
    ) {
        let _extension = read_timeout.map(|timeout| connection.extensions.add(timeout));
        let Ok((client, backend)) = tokio::try_join!(self.client, backend) else { return };
        let mut backend =
            IdleLimit::new(TokioIo::new(backend), read_timeout.unwrap_or(connection.proxy.idle_timeout));
        if let Err(error) = tokio::io::copy_bidirectional(&mut TokioIo::new(client), &mut backend).await {
            tracing::debug!(client = %connection.client, %error, "tunnel ended");
        }
    }
}

/// After a switch to some form of HTTP, a client could send requests that no route has checked. Some servers search the
/// header for `h2c` as a substring.
fn is_harmless(protocol: &str) -> bool {
    let protocol = protocol.to_ascii_lowercase();
    let name = protocol.split('/').next().unwrap_or_default();
    let is_plain = protocol.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._+/".contains(&byte));
    let carries_http =
        protocol.contains("h2c") || name == "tls" || ["h2", "http"].iter().any(|it| name.starts_with(it));
    is_plain && !name.is_empty() && !carries_http
}
