//! Accepts the connections of one port, and serves each in a task of its own.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::sync::{Arc, OnceLock};

use balsa_base::listener::{Accepted, Peer};
use http::Request;
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto;
use tokio::net::TcpListener;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_util::either::Either;
use tokio_util::sync::CancellationToken;

use super::body::BoxError;
use super::idle::{Extensions, IdleLimit};
use super::share::Share;
use super::verbatim::{Masking, Originals};
use super::{Proxy, exchange, tls};
use crate::limits::{DRAIN, HEAD_BYTES, KEEP_ALIVE, STREAMS_PER_CONNECTION, WINDOW_BYTES};

pub struct Connection {
    pub proxy: Arc<Proxy>,
    pub client: IpAddr,
    pub local: SocketAddr,
    /// The port that the client connected to, which a Service may have mapped to `local`.
    pub public_port: u16,
    /// `None` without TLS, and empty if the client sent no name.
    pub server_name: Option<String>,
    /// Is cancelled when the port closes.
    pub stop: CancellationToken,
    /// Lengthens `--idle-timeout`.
    pub extensions: Extensions,
    peer: Peer,
    /// It is taken at the first request, so silent connections cannot keep others out.
    seat: OnceLock<Share>,
}

impl Connection {
    pub fn scheme(&self) -> &'static str {
        if self.server_name.is_some() { "https" } else { "http" }
    }

    fn count(&self) -> io::Result<()> {
        if self.seat.get().is_none() {
            let seat = self.proxy.connections.take(self.client);
            let seat = seat.ok_or_else(|| io::Error::other("--max-connections is reached"))?;
            self.seat.get_or_init(|| seat);
            self.peer.identify(&self.client.to_string());
        }
        Ok(())
    }
}

pub async fn accept(proxy: Arc<Proxy>, listener: TcpListener, stop: CancellationToken) {
    let Ok(address) = listener.local_addr() else { return };
    let acceptor = tls::acceptor(proxy.clone(), address.port());
    while let Some(accepted) = stop.run_until_cancelled(proxy.accepted.accept(&listener)).await {
        let client = accepted.address;
        let served = serve(proxy.clone(), accepted, acceptor.clone(), stop.clone());
        proxy.tasks.spawn(async move {
            if let Err(error) = served.await {
                tracing::debug!(%client, error, "connection ended");
            }
        });
    }
}

async fn serve(
    proxy: Arc<Proxy>,
    Accepted { stream, address, peer }: Accepted,
    acceptor: TlsAcceptor,
    stop: CancellationToken,
) -> Result<(), BoxError> {
    let (client, mut local) = (address.ip(), stream.get_ref().local_addr()?);
    local.set_ip(local.ip().to_canonical());
    let stream = IdleLimit::new(stream, proxy.idle_timeout);
    let extensions = stream.extensions();
    let is_tls = proxy.table.load().get(&local.port()).is_some_and(|port| port.is_tls);
    let public_port =
        proxy.table.load().get(&local.port()).and_then(|port| port.service_port).unwrap_or(local.port());
    let (server_name, stream) = if is_tls {
        let handshake = stop.run_until_cancelled(acceptor.accept(stream));
        let stream = handshake.await.ok_or("the port was closed")??;
        (Some(stream.get_ref().1.server_name().unwrap_or_default().to_owned()), Either::Left(stream))
    } else {
        (None, Either::Right(stream))
    };
    let connection = Arc::new(Connection {
        proxy,
        client,
        local,
        public_port,
        server_name,
        stop,
        extensions,
        peer,
        seat: OnceLock::new(),
    });
    let originals = Originals::default();
    let stream = Masking::new(stream, originals.clone());
    let service = service_fn(|request: Request<Incoming>| {
        let (connection, sent) = (connection.clone(), originals.restore(request.uri()));
        async move {
            connection.count()?;
            io::Result::Ok(exchange::answer(&connection, request, &sent).await)
        }
    });
    let server = server();
    let mut serving = pin!(server.serve_connection_with_upgrades(TokioIo::new(stream), service));
    tokio::select! {
        ended = &mut serving => ended,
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
        .max_pending_accept_reset_streams(STREAMS_PER_CONNECTION as usize)
        .max_header_list_size(HEAD_BYTES)
        .max_send_buf_size(HEAD_BYTES as usize)
        .initial_connection_window_size(WINDOW_BYTES)
        .initial_stream_window_size(WINDOW_BYTES / 2);
    server
}
