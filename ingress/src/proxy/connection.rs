//! Accepts the connections of one port, and serves each in a task of its own.

use std::convert::Infallible;
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::sync::Arc;

use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, OwnedSemaphorePermit};
use tokio::time::{Instant, timeout, timeout_at};
use tokio_rustls::TlsAcceptor;
use tokio_util::either::Either;
use tokio_util::sync::CancellationToken;

use super::body::BoxError;
use super::idle::IdleLimit;
use super::{Proxy, exchange, tls};
use crate::limits::{
    ACCEPT_PAUSE, DRAIN, FIRST_REQUEST_TIMEOUT, HEAD_BYTES, KEEP_ALIVE, STREAMS_PER_CONNECTION, WINDOW_BYTES,
};

pub struct Connection {
    pub proxy: Arc<Proxy>,
    pub client: IpAddr,
    pub local: SocketAddr,
    /// `None` without TLS, and empty if the client sent no name.
    pub server_name: Option<String>,
    /// Is cancelled when the port closes.
    pub stop: CancellationToken,
    _seat: OwnedSemaphorePermit,
}

impl Connection {
    pub fn scheme(&self) -> &'static str {
        if self.server_name.is_some() { "https" } else { "http" }
    }
}

pub async fn accept(proxy: Arc<Proxy>, listener: TcpListener, stop: CancellationToken) {
    let Ok(address) = listener.local_addr() else { return };
    let acceptor = tls::acceptor(proxy.clone(), address.port());
    while let Some(accepted) = stop.run_until_cancelled(listener.accept()).await {
        let Ok((stream, client)) = accepted else {
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let served = serve(proxy.clone(), stream, acceptor.clone(), stop.clone());
        proxy.tasks.spawn(async move {
            if let Err(error) = served.await {
                tracing::debug!(%client, error, "connection ended");
            }
        });
    }
}

async fn serve(
    proxy: Arc<Proxy>,
    stream: TcpStream,
    acceptor: TlsAcceptor,
    stop: CancellationToken,
) -> Result<(), BoxError> {
    let _seat = proxy.connections.clone().try_acquire_owned().or(Err("--max-connections is reached"))?;
    let first_request_by = Instant::now() + FIRST_REQUEST_TIMEOUT;
    let (client, mut local) = (stream.peer_addr()?.ip().to_canonical(), stream.local_addr()?);
    local.set_ip(local.ip().to_canonical());
    stream.set_nodelay(true)?;
    let stream = IdleLimit::new(stream, proxy.idle_timeout);
    let is_tls = proxy.table.load().get(&local.port()).is_some_and(|port| port.is_tls);
    let (server_name, stream) = if is_tls {
        let handshake = stop.run_until_cancelled(timeout_at(first_request_by, acceptor.accept(stream)));
        let stream = handshake.await.ok_or("the port was closed")???;
        (Some(stream.get_ref().1.server_name().unwrap_or_default().to_owned()), Either::Left(stream))
    } else {
        (None, Either::Right(stream))
    };
    let connection = Arc::new(Connection { proxy, client, local, server_name, stop, _seat });
    let asked = Notify::new();
    let service = service_fn(|request| {
        asked.notify_one();
        let connection = connection.clone();
        async move { Ok::<_, Infallible>(exchange::answer(&connection, request).await) }
    });
    let server = server();
    let mut serving = pin!(server.serve_connection_with_upgrades(TokioIo::new(stream), service));
    tokio::select! {
        ended = &mut serving => ended,
        Err(late) = timeout_at(first_request_by, asked.notified()) => Err(late.into()),
        () = connection.stop.cancelled() => {
            serving.as_mut().graceful_shutdown();
            timeout(DRAIN, serving).await?
        }
    }
}

fn server() -> auto::Builder<TokioExecutor> {
    let mut server = auto::Builder::new(TokioExecutor::new());
    server.http1().timer(TokioTimer::new()).header_read_timeout(KEEP_ALIVE).max_buf_size(HEAD_BYTES as usize);
    server
        .http2()
        .max_concurrent_streams(STREAMS_PER_CONNECTION)
        .max_header_list_size(HEAD_BYTES)
        .max_send_buf_size(HEAD_BYTES as usize)
        .initial_connection_window_size(WINDOW_BYTES)
        .initial_stream_window_size(WINDOW_BYTES / 2);
    server
}
