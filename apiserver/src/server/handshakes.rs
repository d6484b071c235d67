//! Accepts connections and does their TLS handshakes.
//!
//! Many handshakes share a task. With a task each, thousands of nodes that reconnect would be ahead of every request in the runtime's queue.

use std::net::SocketAddr;
use std::panic::AssertUnwindSafe;

use balsa_base::client_cert::log_failed_handshake;
use balsa_base::listener::{Accepted, Connections, Limited, Peer};
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use crate::limits;

pub(super) struct Port {
    pub listener: TcpListener,
    pub acceptor: TlsAcceptor,
    /// It bounds the handshakes that are under way.
    pub connections: Connections,
}

pub(super) struct Secured {
    pub stream: TlsStream<Limited<TcpStream>>,
    pub address: SocketAddr,
    pub peer: Peer,
}

impl Port {
    /// Never returns. Several tasks may run it.
    pub async fn accept(&self, serve: impl Fn(Secured)) {
        let mut under_way = FuturesUnordered::new();
        let accept = |()| self.connections.accept(&self.listener).map(|accepted| Some((accepted, ())));
        let mut arriving = futures::stream::unfold((), accept).boxed();
        loop {
            tokio::select! {
                // A panic must end only its own connection.
                Some(accepted) = arriving.next() => under_way.push(AssertUnwindSafe(self.handshake(accepted)).catch_unwind()),
                Some(ended) = under_way.next() => ended.into_iter().flatten().for_each(&serve),
            }
        }
    }

    async fn handshake(&self, Accepted { stream, address, peer }: Accepted) -> Option<Secured> {
        match tokio::time::timeout(limits::HANDSHAKE_TIMEOUT, self.acceptor.accept(stream)).await {
            Ok(Ok(stream)) => return Some(Secured { stream, address, peer }),
            Ok(Err(error)) => log_failed_handshake(address, &error),
            Err(_) => tracing::debug!(client = %address, "a TLS handshake took too long"),
        }
        None
    }
}
