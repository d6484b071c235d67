//! The HTTP request of a probe or a hook: a GET, its redirects on the same host, the status and the start of the body.
//!
//! Source of the redirect rules: stock kubelet, `pkg/probe/http` (`RedirectChecker`), and Go's `http.Client` below it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use balsa_base::unverified;
use bytes::Bytes;
use http_body_util::{BodyExt, Empty, Limited};
use hyper_util::rt::TokioIo;
use k8s_openapi::api::core::v1::{Container, HTTPGetAction};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio_util::io::InspectReader;

use crate::limits;

/// What to fetch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Target {
    pub is_tls: bool,
    pub host: String,
    pub port: u16,
    pub path: String,
    pub headers: Vec<(String, String)>,
    /// Sent where the headers name none.
    pub user_agent: &'static str,
}

/// What Go's client says when the answer to a TLS handshake is plain HTTP.
const PLAIN_ANSWER: &str = "http: server gave HTTP response to HTTPS client";

pub fn is_plain_answer(error: &str) -> bool {
    error.contains(PLAIN_ANSWER)
}

impl Target {
    /// `None`: the port has no number.
    pub fn new(action: &HTTPGetAction, container: &Container, pod_ip: &str) -> Option<Self> {
        let headers = action.http_headers.iter().flatten().map(|h| (h.name.clone(), h.value.clone()));
        let path = action.path.as_deref().unwrap_or("/");
        Some(Self {
            is_tls: action.scheme.as_deref() == Some("HTTPS"),
            host: action.host.clone().filter(|h| !h.is_empty()).unwrap_or_else(|| pod_ip.to_owned()),
            port: port_number(&action.port, container)?,
            path: if path.starts_with('/') { path.to_owned() } else { format!("/{path}") },
            headers: headers.collect(),
            user_agent: "kube-probe/1.37",
        })
    }

    /// The same without TLS, and so without credentials.
    pub fn without_tls(&self) -> Self {
        let mut plain = Self { is_tls: false, ..self.clone() };
        plain.headers.retain(|(name, _)| !name.eq_ignore_ascii_case("authorization"));
        plain
    }

    /// Where `location` leads from here; `None`: to another host.
    fn redirected(&self, location: &str) -> Result<Option<Self>, String> {
        let failed = |error: &dyn std::fmt::Display| {
            format!("Get \"{}\": failed to parse Location header {location:?}: {error}", self.url())
        };
        let location = location.split('#').next().unwrap_or_default();
        let mut next = self.clone();
        let absolute = match location.strip_prefix("//") {
            Some(rest) => format!("{}://{rest}", if self.is_tls { "https" } else { "http" }),
            None => location.to_owned(),
        };
        if !absolute.contains("://") {
            next.path = joined(&self.path, location);
            return Ok(Some(next));
        }
        let uri: http::Uri = absolute.parse().map_err(|error| failed(&error))?;
        let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
        if !host.eq_ignore_ascii_case(&self.host) {
            return Ok(None);
        }
        // A name that the probe gave goes with paths alone.
        next.headers.retain(|(name, _)| !name.eq_ignore_ascii_case("host"));
        next.is_tls = uri.scheme() == Some(&http::uri::Scheme::HTTPS);
        next.port = uri.port_u16().unwrap_or(if next.is_tls { 443 } else { 80 });
        next.path = uri.path_and_query().map_or("/", |path| path.as_str()).to_owned();
        Ok(Some(next))
    }

    pub fn url(&self) -> String {
        let scheme = if self.is_tls { "https" } else { "http" };
        format!("{scheme}://{}{}", authority(&self.host, self.port), self.path)
    }
}

/// A relative reference, seen from `path` (RFC 3986, 5.2).
fn joined(path: &str, reference: &str) -> String {
    let (here, _) = path.split_once('?').unwrap_or((path, ""));
    if reference.is_empty() || reference.starts_with('?') {
        return format!("{here}{reference}");
    }
    let (to, query) = reference.split_at(reference.find('?').unwrap_or(reference.len()));
    let folder = if to.starts_with('/') { "" } else { &here[..here.rfind('/').unwrap_or_default()] };
    let folder = folder.split('/').filter(|part| !part.is_empty());
    let mut parts = Vec::new();
    for part in folder.chain(to.trim_start_matches('/').split('/')) {
        match part {
            ".." => drop(parts.pop()),
            "." => {}
            part => parts.push(part),
        }
    }
    let ends_in_folder = to.ends_with("/..") || to.ends_with("/.") || matches!(to, ".." | ".");
    format!("/{}{}{query}", parts.join("/"), if ends_in_folder && !parts.is_empty() { "/" } else { "" })
}

/// A number, or the name of one of the container's ports.
pub fn port_number(port: &IntOrString, container: &Container) -> Option<u16> {
    let number = match port {
        IntOrString::Int(number) => *number,
        IntOrString::String(name) => {
            let named = container.ports.iter().flatten().find(|port| port.name.as_ref() == Some(name));
            named.map(|port| port.container_port).or_else(|| name.parse().ok())?
        }
    };
    u16::try_from(number).ok().filter(|port| *port > 0)
}

pub fn authority(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

/// Status and the start of the body, or a text in the words of Go's client. No deadline of its own.
///
/// Redirects are followed on the same host, whatever the port; one that leads to another host is the answer itself.
pub async fn get(target: &Target) -> Result<(u16, String), String> {
    let mut target = target.clone();
    let mut last = String::new();
    for _ in 0..limits::PROBE_REDIRECTS {
        let Answer { status, location, body } = get_once(&target).await?;
        let Some(location) = location.filter(|_| is_redirect(status)) else { return Ok((status, body)) };
        let Some(next) = target.redirected(&location)? else { return Ok((status, body)) };
        (target, last) = (next, location);
    }
    Err(format!("Get \"{last}\": stopped after {} redirects", limits::PROBE_REDIRECTS))
}

fn is_redirect(status: u16) -> bool {
    matches!(status, 301 | 302 | 303 | 307 | 308)
}

struct Answer {
    status: u16,
    location: Option<String>,
    body: String,
}

async fn get_once(target: &Target) -> Result<Answer, String> {
    let address = authority(&target.host, target.port);
    let failed = |text: String| format!("Get \"{}\": {text}", target.url());
    let stream = TcpStream::connect(&address).await.map_err(|error| failed(dial(&address, &error)))?;
    stream.set_nodelay(true).ok();
    if !target.is_tls {
        return exchange(target, stream).await.map_err(failed);
    }
    let name = ServerName::try_from(target.host.clone()).map_err(|error| failed(error.to_string()))?;
    // A pod's certificate names the service and not the pod's address, so probes do not check it.
    let config = unverified::client_config(Arc::new(aws_lc_rs::default_provider()));
    let connector = tokio_rustls::TlsConnector::from(Arc::new(config));
    let answers_plainly = Arc::new(AtomicBool::new(false));
    let (noted, mut is_first) = (answers_plainly.clone(), true);
    let stream = InspectReader::new(stream, move |bytes: &[u8]| {
        if std::mem::take(&mut is_first) {
            noted.store(bytes.starts_with(b"HTTP/"), Ordering::Relaxed);
        }
    });
    let stream = connector.connect(name, stream).await.map_err(|error| {
        let is_plain = answers_plainly.load(Ordering::Relaxed);
        failed(if is_plain { PLAIN_ANSWER.to_owned() } else { error.to_string() })
    })?;
    exchange(target, stream).await.map_err(failed)
}

pub fn dial(address: &str, error: &std::io::Error) -> String {
    let text = match error.kind() {
        std::io::ErrorKind::ConnectionRefused => "connection refused".to_owned(),
        std::io::ErrorKind::HostUnreachable => "no route to host".to_owned(),
        std::io::ErrorKind::NetworkUnreachable => "network is unreachable".to_owned(),
        _ => error.to_string(),
    };
    format!("dial tcp {address}: connect: {text}")
}

async fn exchange<S>(target: &Target, stream: S) -> Result<Answer, String>
where
    S: tokio::io::AsyncRead + tokio::io::AsyncWrite + Unpin + Send + 'static,
{
    let handshake = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await;
    let (mut sender, connection) = handshake.map_err(|error| error.to_string())?;
    let mut answer = std::pin::pin!(async {
        let answer = sender.send_request(request(target)?).await.map_err(|error| error.to_string())?;
        Ok(read(answer).await)
    });
    // In this task: another one would cost each probe some wake-ups of other threads.
    tokio::select! {
        biased;
        answer = &mut answer => return answer,
        _ = connection => {}
    }
    answer.await
}

async fn read(answer: http::Response<hyper::body::Incoming>) -> Answer {
    let status = answer.status().as_u16();
    let location = answer.headers().get(http::header::LOCATION);
    let location = location.map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned());
    let body = Limited::new(answer.into_body(), limits::PROBE_OUTPUT_BYTES).collect().await;
    let body = body.map(|body| String::from_utf8_lossy(&body.to_bytes()).into_owned()).unwrap_or_default();
    Answer { status, location, body }
}

fn request(target: &Target) -> Result<http::Request<Empty<Bytes>>, String> {
    let mut request = http::Request::get(&target.path);
    let has = |name: &str| target.headers.iter().any(|(header, _)| header.eq_ignore_ascii_case(name));
    if !has("host") {
        request = request.header("Host", authority(&target.host, target.port));
    }
    if !has("user-agent") {
        request = request.header("User-Agent", target.user_agent);
    }
    if !has("accept") {
        request = request.header("Accept", "*/*");
    }
    for (name, value) in &target.headers {
        request = request.header(name, value);
    }
    request.header("Connection", "close").body(Empty::new()).map_err(|error| error.to_string())
}
