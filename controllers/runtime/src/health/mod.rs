//! Serves `/healthz`, `/livez`, `/readyz` and `/metrics` over HTTPS.
//!
//! The health paths are open. For any other path the client is identified (`trust.rs`), and the apiserver decides (`delegation.rs`).

mod delegation;
pub mod flags;
#[cfg(test)]
mod health_test;
mod tls;
mod trust;

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use balsa_base::head::Head;
use balsa_base::listener::{Connections, Limits, Peer};
use balsa_client::{Client, ClientConfig};
use bytes::Bytes;
use futures::future::BoxFuture;
use http::request::Parts;
use http::{Request, Response, StatusCode};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto;
use k8s_openapi::api::authentication::v1::UserInfo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;
use tracing::{debug, warn};

use self::delegation::Delegation;
use self::flags::SecurityFlags;
use self::tls::Tls;
use crate::error::Error;
use crate::limits::{HANDSHAKE_TIMEOUT, STREAMS_PER_CONNECTION};
use crate::metrics;

const PLAIN: &str = "text/plain; charset=utf-8";

/// Where and how to answer.
#[derive(Clone, Copy, Debug)]
pub enum HealthConfig {
    Off,
    On { address: SocketAddr, flags: &'static SecurityFlags },
}

/// What is told about the component; cheap to clone.
#[derive(Clone, Default)]
pub struct Health {
    is_ready: Arc<AtomicBool>,
    /// The subcommand, for `/statusz` and `/flagz`.
    component: &'static str,
}

impl Health {
    /// A sender in place of `ready`: when it fires, `/readyz` says so too.
    pub fn when(&self, ready: oneshot::Sender<()>) -> oneshot::Sender<()> {
        let (sender, fired) = oneshot::channel();
        let health = self.clone();
        balsa_base::task::spawn(async move {
            if fired.await.is_ok() {
                health.is_ready.store(true, Ordering::Release);
                // The caller may only be interested in the end.
                let _ = ready.send(());
            }
        });
        sender
    }

    /// Listens, then answers in a task of its own until `shutdown`.
    pub async fn serve(&self, config: HealthConfig, shutdown: CancellationToken) -> Result<(), Error> {
        let HealthConfig::On { address, flags } = config else { return Ok(()) };
        let port = Port::new(self.clone(), flags, &shutdown).await?;
        let listener = flags.serving.listen(address).map_err(|source| Error::Listen { address, source })?;
        balsa_base::task::spawn(port.accept(listener, shutdown));
        Ok(())
    }
}

struct Port {
    health: Health,
    tls: Tls,
    delegation: Delegation,
    streams: u32,
}

impl Port {
    async fn new(
        health: Health,
        flags: &'static SecurityFlags,
        shutdown: &CancellationToken,
    ) -> Result<Arc<Self>, Error> {
        let delegation = Delegation::start(flags, shutdown).await?;
        // A wrong file stops the start, where the operator sees it.
        delegation.trust()?;
        let streams = match flags.serving.http2_max_streams_per_connection {
            0 => STREAMS_PER_CONNECTION,
            streams => streams,
        };
        Ok(Arc::new(Self { health, tls: Tls::new(flags)?, delegation, streams }))
    }

    async fn accept(self: Arc<Self>, listener: TcpListener, shutdown: CancellationToken) {
        let connections =
            Connections::new(Limits { first_request: HANDSHAKE_TIMEOUT, ..Limits::FEW_CLIENTS });
        while let Some(accepted) = shutdown.run_until_cancelled(connections.accept(&listener)).await {
            let served = self.clone().converse(accepted.stream, accepted.peer);
            balsa_base::task::spawn(shutdown.clone().run_until_cancelled_owned(served));
        }
    }

    async fn converse(
        self: Arc<Self>,
        stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
        peer: Peer,
    ) {
        let port = self.clone();
        let Ok(trust) = balsa_base::task::spawn_blocking(move || port.delegation.trust()).await else {
            return;
        };
        let trust =
            trust.inspect_err(|error| warn!(%error, "no client certificate is accepted")).unwrap_or_default();
        let Ok(stream) = self.tls.acceptor(&trust).accept(stream).await else { return };
        let chain = stream.get_ref().1.peer_certificates().unwrap_or_default().to_vec();
        let mut builder = auto::Builder::new(TokioExecutor::new());
        builder.http1().timer(TokioTimer::new());
        builder
            .http2()
            .max_concurrent_streams(self.streams)
            .max_pending_accept_reset_streams(balsa_base::http_server::MAX_CANCELLED_STREAMS);
        let service = service_fn(move |request: Request<Incoming>| {
            peer.heard();
            let (port, user) = (self.clone(), trust.user(&chain, request.headers()));
            let head = Head::of(&request);
            async move { Ok::<_, Infallible>(head.trim(port.answer(&request.into_parts().0, user).await)) }
        });
        if let Err(error) = builder.serve_connection(TokioIo::new(stream), service).await {
            debug!(error, "connection ended");
        }
    }

    async fn answer(&self, request: &Parts, certified: Option<UserInfo>) -> Response<Full<Bytes>> {
        if let Err((code, text)) = self.delegation.admit(request, certified).await {
            return response(code, PLAIN, text);
        }
        match request.uri.path() {
            "/readyz" if !self.health.is_ready.load(Ordering::Acquire) => {
                response(StatusCode::INTERNAL_SERVER_ERROR, PLAIN, "the caches are not complete yet")
            }
            "/healthz" | "/livez" | "/readyz" => response(StatusCode::OK, PLAIN, "ok"),
            "/metrics" => response(StatusCode::OK, metrics::CONTENT_TYPE, metrics::text()),
            path => match balsa_base::zpages::page(
                self.health.component,
                path,
                &["/healthz", "/livez", "/metrics", "/readyz"],
                &request.headers,
            ) {
                Some((media, page)) => response(StatusCode::OK, media, page),
                None => response(StatusCode::NOT_FOUND, PLAIN, "404 page not found"),
            },
        }
    }
}

fn response(code: StatusCode, content_type: &'static str, body: impl Into<Bytes>) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(body.into()));
    *response.status_mut() = code;
    response.headers_mut().insert(http::header::CONTENT_TYPE, http::HeaderValue::from_static(content_type));
    response
}

/// Creates a client and opens the secure port. `/readyz` succeeds once the returned sender fires.
///
/// The future is boxed so that this crate compiles the server, and not every caller.
#[inline(never)]
pub fn open<'a>(
    client: &'a ClientConfig,
    health: HealthConfig,
    ready: oneshot::Sender<()>,
    shutdown: &'a CancellationToken,
) -> BoxFuture<'a, Result<(Client, oneshot::Sender<()>), Error>> {
    open_as("", client, health, ready, shutdown)
}

/// Like [`open`], with the `/statusz` and `/flagz` of a subcommand.
#[inline(never)]
pub fn open_as<'a>(
    component: &'static str,
    client: &'a ClientConfig,
    health: HealthConfig,
    ready: oneshot::Sender<()>,
    shutdown: &'a CancellationToken,
) -> BoxFuture<'a, Result<(Client, oneshot::Sender<()>), Error>> {
    Box::pin(async move {
        let client =
            Client::new(client.clone()).map_err(|source| Error::Client { source })?.without_managed_fields();
        let answers = Health { component, ..Health::default() };
        answers.serve(health, shutdown.clone()).await?;
        Ok((client, answers.when(ready)))
    })
}
