//! One HTTP/1.1 request to a kubelet or a pod, forwarded as it came; upgrades become tunnels.

use std::sync::Arc;

use balsa_base::{http_client, unverified};
use balsa_schema::error::ApiError;
use bytes::Bytes;
use http::header::{HeaderName, HeaderValue, UPGRADE};
use http::{HeaderMap, Request, Response, StatusCode};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::ServerName;
use tokio_rustls::TlsConnector;

use super::links::Links;
use super::page;
use super::target::{Scheme, Upstream};
use crate::body::{Answer, BoxError};
use crate::egress::Stream;
use crate::limits;
use crate::outbound::headers::{HOP, onward_headers};
use crate::outbound::kubelets::Kubelets;
use crate::outbound::tunnel;
use crate::sharing::Share;

/// Forwards to a kubelet, and answers as it does.
pub async fn forward(
    kubelets: &Kubelets,
    upstream: &Upstream,
    request: Request<Incoming>,
) -> Result<Answer, ApiError> {
    let refused = |error: String| {
        ApiError::internal(format!("error dialing backend: {}: {error}", upstream.authority()))
    };
    let (parts, body) = request.into_parts();
    let headers = onward_headers(&parts.headers, &upstream.authority());
    send(kubelets, upstream, parts, headers, body).await.map_err(refused)
}

/// Forwards to what is behind a proxy subresource, whose pages are led back through it.
pub async fn forward_page<B>(
    kubelets: &Kubelets,
    upstream: &Upstream,
    request: Request<B>,
    links: &Links,
    memory: Share,
) -> Result<Answer, ApiError>
where
    B: http_body::Body<Data = Bytes, Error: Into<BoxError>> + Send + Unpin + 'static,
{
    let refused =
        |error: String| ApiError::service_unavailable(format!("error trying to reach service: {error}"));
    let (parts, body) = request.into_parts();
    let mut headers = onward_headers(&parts.headers, &links.asked);
    let path = upstream.path_and_query.split('?').next().unwrap_or_default();
    if let Ok(uri) = HeaderValue::from_str(&format!("{}{path}", links.prefix)) {
        headers.insert(FORWARDED_URI.clone(), uri);
    }
    let mut answer = send(kubelets, upstream, parts, headers, body).await.map_err(refused)?;
    if answer.status() == StatusCode::SWITCHING_PROTOCOLS {
        return Ok(answer);
    }
    links.rewrite_headers(answer.headers_mut());
    page::with_links(answer, links, memory).await
}

static FORWARDED_URI: HeaderName = HeaderName::from_static("x-forwarded-uri");

/// One request on a connection of its own; Err says what went wrong.
async fn send<B>(
    kubelets: &Kubelets,
    upstream: &Upstream,
    parts: http::request::Parts,
    headers: HeaderMap,
    body: B,
) -> Result<Answer, String>
where
    B: http_body::Body<Data = Bytes, Error: Into<BoxError>> + Send + Unpin + 'static,
{
    let mut onward = Request::new(body);
    *onward.method_mut() = parts.method.clone();
    *onward.uri_mut() = upstream.path_and_query.parse().map_err(|_| "invalid path".to_owned())?;
    *onward.headers_mut() = headers;
    let mut response = open(kubelets, upstream, onward).await?;
    if response.status() == StatusCode::SWITCHING_PROTOCOLS && parts.headers.contains_key(UPGRADE) {
        // The handle of our client's side lives in the parts of its request.
        let open = parts.extensions.clone();
        let client = hyper::upgrade::on(Request::from_parts(parts, ()));
        tunnel::start(client, hyper::upgrade::on(&mut response), open);
    }
    let mut answer = response.map(|body| body.map_err(BoxError::from).boxed_unsync());
    for name in HOP {
        answer.headers_mut().remove(*name);
    }
    Ok(answer)
}

/// Connects and asks.
pub(super) async fn open<B>(
    kubelets: &Kubelets,
    upstream: &Upstream,
    request: Request<B>,
) -> Result<Response<Incoming>, String>
where
    B: http_body::Body<Data = Bytes, Error: Into<BoxError>> + Send + Unpin + 'static,
{
    let io = tokio::time::timeout(limits::UPSTREAM_CONNECT_TIMEOUT, connected(kubelets, upstream))
        .await
        .map_err(|_| "timed out".to_owned())?
        .map_err(|error| error.to_string())?;
    let mut sender = http_client::handshake(io).await.map_err(|error| error.to_string())?;
    sender.send_request(request).await.map_err(|error| error.to_string())
}

async fn connected(kubelets: &Kubelets, upstream: &Upstream) -> std::io::Result<Stream> {
    let host = upstream.address.map_or_else(|| upstream.host.clone(), |address| address.to_string());
    let stream = kubelets.dialer.dial(&host, upstream.port).await?;
    let tls = match upstream.scheme {
        Scheme::Http => return Ok(stream),
        Scheme::Https => Arc::new(unverified::client_config(Arc::new(aws_lc_rs::default_provider()))),
        Scheme::Kubelet => kubelets.tls.clone(),
    };
    let name = ServerName::try_from(upstream.host.clone()).map_err(std::io::Error::other)?;
    Ok(Box::new(TlsConnector::from(tls).connect(name, stream).await?))
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr};

    use http_body_util::Full;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    use super::*;
    use crate::sharing::{Budget, Consumer};

    /// What the server behind the proxy is asked, and what the client gets for its answer.
    async fn ask(answer: &'static str) -> (String, Answer) {
        let _ = aws_lc_rs::default_provider().install_default();
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("a port");
        let port = listener.local_addr().expect("its address").port();
        let address = IpAddr::from(Ipv4Addr::LOCALHOST);
        let upstream = Upstream {
            scheme: Scheme::Http,
            host: address.to_string(),
            port,
            address: Some(address),
            path_and_query: "/a?b=c".into(),
        };
        let asked = tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.expect("a connection");
            let mut request = Vec::new();
            while !request.ends_with(b"\r\n\r\n") {
                request.push(stream.read_u8().await.expect("a request"));
            }
            stream.write_all(answer.as_bytes()).await.expect("it is read");
            String::from_utf8(request).expect("text")
        });
        let kubelets = Kubelets::new(b"", None, Vec::new()).expect("no certificate is needed");
        let links = Links { prefix: "/p/proxy".into(), target: upstream.authority(), asked: "api".into() };
        let request = Request::get("/p/proxy/a?b=c").header(http::header::AUTHORIZATION, "Bearer x");
        let request = request.body(Full::<Bytes>::default()).expect("a request");
        let memory = Budget::shared("bytes", limits::PROXIED_PAGES_BYTES).open(Consumer::named("jane"));
        let answer = forward_page(&kubelets, &upstream, request, &links, memory).await.expect("an answer");
        (asked.await.expect("the server ends"), answer)
    }

    #[tokio::test]
    async fn pages_and_redirects_lead_back_through_the_proxy() {
        let (asked, page) =
            ask("HTTP/1.1 200 OK\r\ncontent-type: text/html; charset=utf-8\r\ncontent-length: 26\r\n\
             access-control-allow-origin: *\r\n\r\n<a href=\"/rewriteme\">x</a>")
            .await;
        assert_eq!(asked, "GET /a?b=c HTTP/1.1\r\nhost: api\r\nx-forwarded-uri: /p/proxy/a\r\n\r\n");
        assert!(!page.headers().contains_key("access-control-allow-origin"));
        let body = page.into_body().collect().await.expect("a body").to_bytes();
        assert_eq!(body, "<a href=\"/p/proxy/rewriteme\">x</a>");

        let (_, moved) = ask("HTTP/1.1 302 Found\r\nlocation: /login\r\ncontent-length: 0\r\n\r\n").await;
        assert_eq!(moved.headers()[http::header::LOCATION], "/p/proxy/login");
    }
}
