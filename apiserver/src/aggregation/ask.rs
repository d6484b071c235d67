//! A question of this server to an API server behind it, for itself and not for a client.

use std::sync::LazyLock;

use bytes::Bytes;
use http::header::{ACCEPT, ETAG, HeaderName, USER_AGENT};
use http::{HeaderMap, Request, StatusCode};
use http_body_util::{BodyExt, Limited};

use super::headers;
use crate::backends::backend::Backend;
use crate::backends::link::Link;
use crate::request::{GROUP_MASTERS, User};
use crate::{body, limits};

/// Stock names: extension servers log them, and their rules may name them.
static AGGREGATOR: LazyLock<User> = LazyLock::new(|| User {
    name: "system:kube-aggregator".into(),
    groups: vec![GROUP_MASTERS.into()],
    ..User::default()
});

pub struct Told {
    pub status: StatusCode,
    pub headers: HeaderMap,
    pub body: Bytes,
}

impl Told {
    pub fn header(&self, name: &HeaderName) -> &str {
        self.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    }

    pub fn etag(&self) -> &str {
        self.header(&ETAG)
    }
}

/// `base` is the server's address as a URL.
pub async fn ask(
    backend: &Backend,
    base: &str,
    path: &str,
    more: &[(HeaderName, &str)],
) -> Result<Told, String> {
    ask_over(backend.link.as_ref().map_err(Clone::clone)?, base, path, more).await
}

pub async fn ask_over(
    link: &Link,
    base: &str,
    path: &str,
    more: &[(HeaderName, &str)],
) -> Result<Told, String> {
    let mut request = Request::get(format!("{base}{path}"))
        .header(USER_AGENT, "balsa-apiserver")
        .body(body::full(Bytes::new()))
        .map_err(|error| error.to_string())?;
    headers::tell(request.headers_mut(), &AGGREGATOR)?;
    for (name, value) in more {
        request.headers_mut().insert(name, value.parse().map_err(|_| format!("{value:?} is no header"))?);
    }
    request.headers_mut().entry(ACCEPT).or_insert(http::HeaderValue::from_static("application/json"));
    let told = async {
        let (parts, incoming) = link.send(request).await?.into_parts();
        let body = Limited::new(incoming, limits::BACKEND_DOCUMENT_BYTES).collect().await;
        let body = body.map_err(|error| error.to_string())?.to_bytes();
        Ok(Told { status: parts.status, headers: parts.headers, body })
    };
    let told = tokio::time::timeout(limits::BACKEND_DISCOVERY_TIMEOUT, told).await;
    told.map_err(|_| "context deadline exceeded".to_owned())?
}
