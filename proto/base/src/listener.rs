//! Deadlines and per-peer limits for the connections of a port.
//!
//! A connection is *anonymous* until the server calls [`Peer::identify`]. It then counts against that identity instead of its
//! address. A new connection is never refused or kept waiting. If it exceeds a limit, the oldest connection of the address or
//! identity that has the most is closed. So a flood displaces only itself, also when it comes from the same address as other
//! clients (loopback, a load balancer), and anonymous connections never displace identified ones.
//!
//! The server must:
//! 1. take its connections from [`Connections::accept`] or [`Connections::admit`], and do TLS and HTTP on the [`Limited`] stream;
//! 2. call [`Peer::heard`] when the head of a request has arrived, or the connection fails at [`Limits::first_request`];
//! 3. call [`Peer::identify`] when it has authenticated the client.

mod limited;
#[cfg(test)]
mod listener_test;
mod pool;

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use parking_lot::Mutex;
use rustix::process::{Resource, getrlimit};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::Instant;

pub use self::limited::Limited;
use self::limited::Signal;
use self::pool::Pool;

/// The wait after a failed `accept`. The usual cause is a lack of file descriptors, and some must be closed first.
pub const ACCEPT_RETRY: Duration = Duration::from_millis(100);
/// Anonymous connections of one port get at most this fraction of the process's file descriptors.
const ANONYMOUS_FILE_SHARE: u64 = 8;
/// Likewise for identified connections.
const IDENTIFIED_FILE_SHARE: u64 = 2;
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Copy)]
pub struct Limits {
    /// From `accept` until [`Peer::heard`]. It includes the TLS handshake.
    pub first_request: Duration,
    pub anonymous_per_address: usize,
    pub anonymous: usize,
    pub identified: usize,
}

impl Limits {
    /// For the API server and the store: thousands of clients may reconnect at once, all through one load balancer.
    pub const MANY_CLIENTS: Limits = Limits {
        first_request: Duration::from_secs(60),
        anonymous_per_address: 1024,
        anonymous: 2048,
        identified: 32_768,
    };

    /// For the ports of nodes, health checks and metrics. Each `kubectl logs` or `exec` holds one identified connection.
    pub const FEW_CLIENTS: Limits = Limits {
        first_request: Duration::from_secs(10),
        anonymous_per_address: 128,
        anonymous: 512,
        identified: 4096,
    };
}

/// The open connections of one port. Cheap to clone.
#[derive(Clone)]
pub struct Connections {
    first_request: Duration,
    pools: Arc<Mutex<Pools>>,
}

struct Pools {
    next_id: u64,
    anonymous: Pool,
    identified: Pool,
    warned_at: Option<Instant>,
}

impl Pools {
    /// Returns the limit of identified connections if it is reached, once in each [`WARNING_INTERVAL`].
    fn limit_to_report(&mut self) -> Option<usize> {
        let limit = self.identified.reached_limit()?;
        if self.warned_at.is_some_and(|at| at.elapsed() < WARNING_INTERVAL) {
            return None;
        }
        self.warned_at = Some(Instant::now());
        Some(limit)
    }
}

pub struct Accepted {
    pub stream: Limited<TcpStream>,
    /// An IPv4 client of a listener on `::` has its IPv4 address here.
    pub address: SocketAddr,
    pub peer: Peer,
}

impl Connections {
    pub fn new(limits: Limits) -> Self {
        let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
        let within = |limit: usize, share| limit.min(usize::try_from(files / share).unwrap_or(usize::MAX));
        let pools = Pools {
            next_id: 0,
            warned_at: None,
            anonymous: Pool::new(
                within(limits.anonymous, ANONYMOUS_FILE_SHARE),
                limits.anonymous_per_address,
            ),
            identified: Pool::new(within(limits.identified, IDENTIFIED_FILE_SHARE), usize::MAX),
        };
        Self { first_request: limits.first_request, pools: Arc::new(Mutex::new(pools)) }
    }

    /// Returns the next connection, with Nagle's delay off. Errors are logged and retried. Cancel safe.
    pub async fn accept(&self, listener: &TcpListener) -> Accepted {
        let (stream, address) = retry_accept(|| listener.accept()).await;
        let address = SocketAddr::new(address.ip().to_canonical(), address.port());
        if let Err(error) = stream.set_nodelay(true) {
            tracing::debug!(%error, "a connection keeps Nagle's delay");
        }
        let (stream, peer) = self.admit(stream, Some(address.ip()));
        Accepted { stream, address, peer }
    }

    /// Counts a connection that the caller has accepted. All connections without an address (Unix sockets) count as one peer.
    pub fn admit<S>(&self, stream: S, address: Option<IpAddr>) -> (Limited<S>, Peer) {
        let signal = Arc::new(Signal::default());
        let holder = address.map(|address| address.to_string()).unwrap_or_default();
        let mut pools = self.pools.lock();
        let id = pools.next_id;
        pools.next_id += 1;
        pools.anonymous.insert(id, &holder, signal.clone());
        let peer = Peer { id, signal, pools: self.pools.clone() };
        (Limited::new(stream, peer.clone(), self.first_request), peer)
    }
}

/// Repeats `accept` until it succeeds.
pub async fn retry_accept<T, F: Future<Output = io::Result<T>>>(accept: impl Fn() -> F) -> T {
    loop {
        match accept().await {
            Ok(accepted) => return accepted,
            Err(error) => tracing::warn!(%error, "cannot accept a connection"),
        }
        tokio::time::sleep(ACCEPT_RETRY).await;
    }
}

/// The handle through which a server reports what it knows of a connection's client. Cheap to clone.
#[derive(Clone)]
pub struct Peer {
    id: u64,
    signal: Arc<Signal>,
    pools: Arc<Mutex<Pools>>,
}

impl Peer {
    /// Cancels the deadline for the first request.
    pub fn heard(&self) {
        self.signal.is_heard.store(true, Ordering::Relaxed);
    }

    /// Cancels the deadline, and counts the connection against `identity`. Only the first call has an effect.
    pub fn identify(&self, identity: &str) {
        if self.signal.is_identified.load(Ordering::Relaxed) {
            return;
        }
        self.signal.is_identified.store(true, Ordering::Relaxed);
        self.heard();
        let mut pools = self.pools.lock();
        let Some(signal) = pools.anonymous.remove(self.id) else { return };
        let reached = pools.limit_to_report();
        pools.identified.insert(self.id, identity, signal);
        drop(pools);
        if let Some(limit) = reached {
            tracing::warn!(
                limit,
                "a port has too many clients, so each new connection closes another: spread them over more servers, \
                 or raise the limit of open files (ulimit -n) if it is only twice this limit"
            );
        }
    }

    fn leave(&self) {
        let mut pools = self.pools.lock();
        pools.anonymous.remove(self.id);
        pools.identified.remove(self.id);
    }
}
