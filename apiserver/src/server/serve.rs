//! Serves HTTP/1.1 and 2 with one task per connection, and waits for open requests at the end.

use std::convert::Infallible;
use std::sync::Arc;

use balsa_base::head::Head;
use balsa_base::listener::{Connections, Limits, Peer};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;

use super::closing::{Closing, Rank, Turn};
use super::front::Front;
use super::handshakes::{Port, Secured};
use crate::limits;
use crate::negotiate::is_grpc;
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
    let port = Arc::new(Port { listener, acceptor, connections: Connections::new(Limits::MANY_CLIENTS) });
    let (closing, mut accepting) = (Closing::default(), JoinSet::new());
    // Handshakes get at most half of the cores.
    for port in
        std::iter::repeat_n(port, tokio::runtime::Handle::current().metrics().num_workers().div_ceil(2))
    {
        let (front, closing) = (front.clone(), closing.clone());
        let serve = move |secured| spawn_connection(secured, front.clone(), streams, closing.enter());
        accepting.spawn(async move { port.accept(serve).await });
    }
    shutdown.cancelled().await;
    accepting.shutdown().await;
    let _ = tokio::time::timeout(limits::SHUTDOWN_GRACE, closing.close_all()).await;
}

fn spawn_connection(
    Secured { stream, address, peer }: Secured,
    front: Arc<Front>,
    streams: u32,
    mut turn: Turn,
) {
    let chain = stream.get_ref().1.peer_certificates().unwrap_or_default();
    let chain: PeerCertificates = chain.iter().map(|certificate| certificate.clone().into_owned()).collect();
    let rank = turn.rank.clone();
    let service = service_fn(move |mut request: http::Request<Incoming>| {
        peer.heard();
        request.extensions_mut().insert((peer.clone(), rank.clone()));
        let (front, chain, head) = (front.clone(), chain.clone(), Head::of(&request));
        // Boxed, or a watch would keep the memory of this future for as long as it lasts.
        Box::pin(async move { Ok::<_, Infallible>(head.trim(front.answer(request, chain, address).await)) })
    });
    let mut connection =
        Box::pin(builder(streams).serve_connection_with_upgrades(TokioIo::new(stream), service).into_owned());
    balsa_base::task::spawn(async move {
        tokio::select! {
            ended = &mut connection => ended.unwrap_or_else(|error| tracing::debug!(error, "connection ended")),
            () = turn.comes() => {
                connection.as_mut().graceful_shutdown();
                let _ = connection.await;
            }
        }
    });
}

/// From now on the request's connection counts against `caller`, and anonymous clients cannot displace it.
pub(super) fn identify_connection<B>(request: &http::Request<B>, caller: &User) {
    if let Some((peer, rank)) =
        request.extensions().get::<(Peer, Rank)>().filter(|_| caller.name != ANONYMOUS)
    {
        peer.identify(&caller.name);
        // Not client-go: it would list again when its new watches end at once.
        if is_grpc(request) && !caller.in_group("system:nodes") {
            rank.close_last();
        }
    }
}

fn builder(streams: u32) -> auto::Builder<TokioExecutor> {
    let mut builder = auto::Builder::new(TokioExecutor::new());
    builder.http1().timer(TokioTimer::new()).max_buf_size(REQUEST_HEAD_BYTES);
    builder
        .http2()
        .timer(TokioTimer::new())
        .max_concurrent_streams(streams)
        .max_pending_accept_reset_streams(balsa_base::http_server::MAX_CANCELLED_STREAMS)
        .initial_stream_window_size(256 * 1024)
        .initial_connection_window_size(4 * 1024 * 1024)
        .keep_alive_interval(std::time::Duration::from_secs(30));
    builder
}
