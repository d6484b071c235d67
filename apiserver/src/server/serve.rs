//! The accept loop: TCP, TLS, HTTP/1.1 or 2, one task per connection, and an end that waits for open requests.

use std::convert::Infallible;
use std::sync::Arc;

use balsa_base::client_cert::log_failed_handshake;
use balsa_base::head::Head;
use balsa_base::listener::{Accepted, Connections, Limited, Limits, Peer};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto;
use hyper_util::server::graceful::GracefulShutdown;
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;

use super::front::Front;
use crate::limits;
use crate::request::{ANONYMOUS, User};

pub use crate::http::access::PeerCertificates;

/// The longest request head in HTTP/1.1. Every anonymous connection can make the server hold this much.
const REQUEST_HEAD_BYTES: usize = 128 * 1024;

pub async fn serve(
    listener: TcpListener,
    acceptor: TlsAcceptor,
    front: Arc<Front>,
    streams: u32,
    shutdown: CancellationToken,
) {
    let graceful = GracefulShutdown::new();
    let connections = Connections::new(Limits::MANY_CLIENTS);
    while let Some(accepted) = shutdown.run_until_cancelled(connections.accept(&listener)).await {
        let Accepted { stream, address: client, peer: connection } = accepted;
        let (acceptor, front, watcher) = (acceptor.clone(), front.clone(), graceful.watcher());
        let shutdown = shutdown.clone();
        tokio::spawn(async move {
            let handshake = tokio::time::timeout(limits::HANDSHAKE_TIMEOUT, handshake(stream, acceptor));
            let (stream, peer) = match handshake.await {
                Ok(Ok(made)) => made,
                Ok(Err(error)) => return log_failed_handshake(client, &error),
                Err(_) => return tracing::debug!(%client, "a TLS handshake took too long"),
            };
            let service = service_fn(move |mut request: http::Request<Incoming>| {
                connection.heard();
                request.extensions_mut().insert(connection.clone());
                let (front, peer, head) = (front.clone(), peer.clone(), Head::of(&request));
                // Boxed, or a watch would keep the memory of this future for as long as it lasts.
                Box::pin(
                    async move { Ok::<_, Infallible>(head.trim(front.answer(request, peer, client).await)) },
                )
            });
            let builder = builder(streams);
            let connection = builder.serve_connection_with_upgrades(TokioIo::new(stream), service);
            let connection = watcher.watch(connection.into_owned());
            if let Err(error) = connection.await
                && !shutdown.is_cancelled()
            {
                tracing::debug!(error, "connection ended");
            }
        });
    }
    drop(listener);
    let _ = tokio::time::timeout(limits::SHUTDOWN_GRACE, graceful.shutdown()).await;
}

/// From now on the request's connection counts against `caller`, and anonymous clients cannot displace it.
pub(super) fn identify_connection<B>(request: &http::Request<B>, caller: &User) {
    if let Some(connection) = request.extensions().get::<Peer>().filter(|_| caller.name != ANONYMOUS) {
        connection.identify(&caller.name);
    }
}

fn builder(streams: u32) -> auto::Builder<TokioExecutor> {
    let mut builder = auto::Builder::new(TokioExecutor::new());
    builder.http1().timer(TokioTimer::new()).max_buf_size(REQUEST_HEAD_BYTES);
    builder
        .http2()
        .timer(TokioTimer::new())
        .max_concurrent_streams(streams)
        .initial_stream_window_size(256 * 1024)
        .initial_connection_window_size(4 * 1024 * 1024)
        .keep_alive_interval(std::time::Duration::from_secs(30));
    builder
}

async fn handshake(
    stream: Limited<TcpStream>,
    acceptor: TlsAcceptor,
) -> std::io::Result<(tokio_rustls::server::TlsStream<Limited<TcpStream>>, PeerCertificates)> {
    let stream = acceptor.accept(stream).await?;
    let peer = stream.get_ref().1.peer_certificates().unwrap_or_default();
    let peer: PeerCertificates = peer.iter().map(|certificate| certificate.clone().into_owned()).collect();
    Ok((stream, peer))
}
