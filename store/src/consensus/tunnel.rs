//! Tunnels carry forwarded requests to a member whose peer port cannot be reached, over a connection that it opened itself.
//!
//! Raft needs only the leader's outgoing connections, so a leader behind a closed port keeps leading. Its followers must still
//! send it their clients' writes, reads and lease renewals. Each member therefore keeps one call open to every other member
//! ([`offer`]). The call has two uses:
//!
//! - It shows the caller whether its own connection for forwarded requests works.
//! - Its two bodies are a byte stream, over which the callee may open an HTTP/2 connection back ([`accept`]).
//!
//! ```text
//!  leader ── offer: open ──────────► follower    the follower holds a tunnel to the leader
//!  leader ◄──X── offer: refused ──── follower    so the follower forwards through that tunnel
//! ```
//! The route is chosen before a call starts, and a call takes one route only, so a proposal is never sent twice.
//! The connection inside has the peer port's TLS handshake, so a tunnel admits no certificate that the port refuses.
//! *Not* promised: raft's own messages use no tunnel, so a follower behind a closed port falls behind and reports no leader.
//! A member of an older version neither offers nor accepts a tunnel.

pub mod accept;
pub mod offer;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt};
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use parking_lot::Mutex;
use tokio::io::DuplexStream;
use tokio_util::io::{ReaderStream, StreamReader};
use tokio_util::sync::CancellationToken;
use tonic::body::Body;
use tonic::transport::Channel;

use crate::limits::TUNNEL_BUFFER_BYTES;

/// The bodies of this call are raw bytes, not gRPC messages.
pub const PATH: &str = "/balsa.store.v1.Tunnel/Offer";
const SERVICE: &str = "balsa.store.v1.Tunnel";
/// The peer port routes by this content type.
const CONTENT_TYPE: &str = "application/grpc";

/// The tunnels that other members have offered, and the members that need one. Cheap to clone.
#[derive(Clone, Default)]
pub struct Tunnels {
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    offered: BTreeMap<u64, Tunnel>,
    unreachable: BTreeSet<u64>,
}

struct Tunnel {
    channel: Channel,
    /// Cancelled when the call behind the tunnel has ended, or to end it.
    closed: CancellationToken,
}

impl Drop for Tunnel {
    fn drop(&mut self) {
        self.closed.cancel();
    }
}

impl Tunnels {
    /// The tunnel to `member`, if it is open and the direct connection has failed.
    pub fn route(&self, member: u64) -> Option<Channel> {
        let state = self.state.lock();
        let tunnel = state.offered.get(&member).filter(|_| state.unreachable.contains(&member))?;
        (!tunnel.closed.is_cancelled()).then(|| tunnel.channel.clone())
    }

    /// Closes the member's previous tunnel, so that there is at most one for each member.
    fn insert(&self, member: u64, tunnel: Tunnel) {
        self.state.lock().offered.insert(member, tunnel);
    }

    fn mark_reachable(&self, member: u64) {
        self.state.lock().unreachable.remove(&member);
    }

    fn mark_unreachable(&self, member: u64) {
        self.state.lock().unreachable.insert(member);
    }

    fn forget(&self, member: u64) {
        let mut state = self.state.lock();
        state.offered.remove(&member);
        state.unreachable.remove(&member);
    }
}

fn reader(body: Body) -> StreamReader<BoxStream<'static, io::Result<Bytes>>, Bytes> {
    StreamReader::new(body.into_data_stream().map_err(io::Error::other).boxed())
}

/// A writer, and the body that sends its bytes. The body ends when the writer is dropped or `closed` is cancelled, and it
/// cancels `closed` when it is dropped.
fn writer(closed: &CancellationToken) -> (DuplexStream, Body) {
    let (writer, written) = tokio::io::duplex(TUNNEL_BUFFER_BYTES);
    let guard = closed.clone().drop_guard();
    let frames = ReaderStream::with_capacity(written, TUNNEL_BUFFER_BYTES).map_ok(move |bytes| {
        let _held = &guard;
        Frame::data(bytes)
    });
    (writer, Body::new(StreamBody::new(frames.take_until(closed.clone().cancelled_owned()))))
}
