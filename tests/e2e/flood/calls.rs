//! Calls every gRPC method of the project on one port: with an empty message, with a stalled body, and with a flood of messages.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use balsa_wire::resources::{Target, WatchCancel, WatchCreate, WatchProgress, WatchRequest, watch_request};
use bytes::Bytes;
use futures::{StreamExt, stream};
use http_body_util::combinators::BoxBody;
use http_body_util::{BodyExt, StreamBody};
use hyper::body::Frame;
use hyper::client::conn::http2::{self, SendRequest};
use hyper_util::rt::{TokioExecutor, TokioIo};
use prost::Message;
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_util::either::Either;
use tokio_util::sync::CancellationToken;

use super::PATIENCE;

const WATCH: &str = "/balsa.resources.v1.Resources/Watch";
const DNS_PORT: u16 = 10253;
/// More than the node's port takes from all anonymous clients.
const SILENT_SESSIONS: usize = 600;
const STALLED_PER_METHOD: usize = 16;
const STALLED_LENGTH: u32 = 3 << 20;
const FLOOD_BYTES: usize = 2 << 20;

type Body = BoxBody<Bytes, Infallible>;

/// The stalled and flooding calls go on until the result is dropped. Fails if a call without credentials succeeds.
pub async fn walk(address: SocketAddr, token: Option<&str>) -> Result<JoinSet<()>> {
    let mut open = JoinSet::new();
    // DNS would take the first bytes for the length of a query, and wait for the rest until its deadline.
    if address.port() == DNS_PORT {
        return Ok(open);
    }
    let request = |method: &str, body: Body| {
        let request = http::Request::post(format!("https://{address}{method}"));
        let request = request.header("content-type", "application/grpc").header("te", "trailers");
        let credentials = token.map(|token| format!("Bearer {token}"));
        credentials.iter().fold(request, |request, value| request.header("authorization", value)).body(body)
    };
    for method in methods()? {
        // A port without HTTP/2, or one that demands a certificate, ends the connection.
        let connected = timeout(PATIENCE, connect(address)).await.context("a new client waits")?;
        let Ok((mut sender, ended)) = connected else { continue };
        let answer = timeout(PATIENCE, status(sender.clone(), request(&method, body(framed(&[]), false))?));
        // hyper may never fail a request that was queued while its connection ended.
        let Some(status) = ended.run_until_cancelled(answer).await else { continue };
        let status = status.with_context(|| format!("{method} is not answered"))?;
        ensure!(
            token.is_some() || method == WATCH || status.as_deref() != Some("0"),
            "{method} needs no credentials"
        );

        let stalled = [&[0], &STALLED_LENGTH.to_be_bytes()[..], &[0; 1024]].concat();
        let mut bodies = vec![stalled; STALLED_PER_METHOD];
        bodies.extend((method == WATCH).then(watch_floods).into_iter().flatten());
        for bytes in bodies {
            let answer = sender.send_request(request(&method, body(bytes, true))?);
            open.spawn(async move {
                // The answer is held and never read.
                let _answer = answer.await;
                std::future::pending().await
            });
        }
    }
    Ok(open)
}

fn methods() -> Result<Vec<String>> {
    let mut methods = Vec::new();
    for file in prost_types::FileDescriptorSet::decode(balsa_wire::DESCRIPTORS)?.file {
        for service in &file.service {
            let path = format!("/{}.{}", file.package(), service.name());
            methods.extend(service.method.iter().map(|method| format!("{path}/{}", method.name())));
        }
    }
    ensure!(methods.iter().any(|method| method == WATCH), "{methods:?}");
    Ok(methods)
}

/// One stream of each message of a watch.
fn watch_floods() -> [Vec<u8>; 3] {
    let (version, resource, namespace) = ("v1".into(), "configmaps".into(), "flood".into());
    let target = Some(Target { version, resource, namespace, ..Target::default() });
    let flood = |message: &dyn Fn(u64) -> watch_request::Request| {
        let messages = (1..).map(|id| framed(&WatchRequest { request: Some(message(id)) }.encode_to_vec()));
        messages.flatten().take(FLOOD_BYTES).collect()
    };
    [
        flood(&|_| watch_request::Request::Progress(WatchProgress {})),
        flood(&|watch_id| watch_request::Request::Cancel(WatchCancel { watch_id })),
        flood(&|watch_id| {
            watch_request::Request::Create(WatchCreate {
                watch_id,
                target: target.clone(),
                ..WatchCreate::default()
            })
        }),
    ]
}

fn framed(message: &[u8]) -> Vec<u8> {
    let length = u32::try_from(message.len()).expect("a short message");
    [&[0], &length.to_be_bytes()[..], message].concat()
}

fn body(bytes: Vec<u8>, stays_open: bool) -> Body {
    let end = stream::pending().take(usize::from(stays_open));
    BodyExt::boxed(StreamBody::new(stream::iter([Ok(Frame::data(Bytes::from(bytes)))]).chain(end)))
}

/// Opens connections that complete the TLS handshake and then send nothing. A port without TLS gets none.
pub async fn silent_sessions(address: SocketAddr) -> Result<Vec<TlsStream<TcpStream>>> {
    let (connector, mut open) = (connector(), Vec::new());
    while address.port() != DNS_PORT && open.len() < SILENT_SESSIONS {
        let handshake =
            async { anyhow::Ok(connector.connect(address.ip().into(), dial(address).await?).await) };
        let waits = || format!("a new client waits behind {} silent TLS connections", open.len());
        match timeout(PATIENCE, handshake).await.with_context(waits)?? {
            Err(_) if open.is_empty() => break,
            session => open.push(session.context("open a silent TLS connection")?),
        }
    }
    Ok(open)
}

fn connector() -> TlsConnector {
    let mut config =
        balsa_base::unverified::client_config(Arc::new(rustls::crypto::aws_lc_rs::default_provider()));
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    TlsConnector::from(Arc::new(config))
}

/// With TLS, or in plain text if the handshake fails. The token is cancelled when the connection ends.
async fn connect(address: SocketAddr) -> Result<(SendRequest<Body>, CancellationToken)> {
    let handshake = connector().connect(address.ip().into(), dial(address).await?);
    let stream = match handshake.await {
        Ok(stream) => Either::Left(stream),
        Err(_) => Either::Right(dial(address).await?),
    };
    let (sender, connection) = http2::handshake(TokioExecutor::new(), TokioIo::new(stream)).await?;
    let ended = CancellationToken::new();
    let guard = ended.clone().drop_guard();
    tokio::spawn(async move { (connection.await, guard).0 });
    Ok((sender, ended))
}

async fn dial(address: SocketAddr) -> Result<TcpStream> {
    let stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

/// The `grpc-status` of the answer, if there is one.
async fn status(mut sender: SendRequest<Body>, request: http::Request<Body>) -> Option<String> {
    let (head, body) = sender.send_request(request).await.ok()?.into_parts();
    let trailers = body.collect().await.ok()?.trailers().cloned();
    Some(trailers.unwrap_or(head.headers).get("grpc-status")?.to_str().ok()?.to_owned())
}
