//! Describes how the proxy reaches the pods of one port of a Service.

use std::net::SocketAddr;
use std::time::Duration;

pub struct Endpoints {
    pub ready: Vec<SocketAddr>,
    pub protocol: Protocol,
    /// For each endpoint that is tried.
    pub connect_timeout: Duration,
}

/// The certificate of a pod is not verified, as in ingress-nginx.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Protocol {
    Http,
    Https,
    /// HTTP/2 without TLS.
    H2c,
    /// HTTP/2 with TLS.
    H2,
}

impl Protocol {
    pub fn is_tls(self) -> bool {
        matches!(self, Self::Https | Self::H2)
    }

    pub fn is_http2(self) -> bool {
        matches!(self, Self::H2c | Self::H2)
    }

    pub fn scheme(self) -> &'static str {
        if self.is_tls() { "https" } else { "http" }
    }
}
