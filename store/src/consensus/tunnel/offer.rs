//! Keeps one call open to each other member, and serves the peer port's services through it.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::{FutureExt, TryFutureExt};
use http::{Request, Response, header};
use hyper::body::Incoming;
use hyper::server::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::io::{AsyncBufReadExt, DuplexStream};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tonic::body::Body;
use tonic::{Code, Status};
use tower::{Service, ServiceExt};

use super::{CONTENT_TYPE, PATH, reader, writer};
use crate::consensus::Routes;
use crate::consensus::peer_traffic::Inbound;
use crate::host::watch;
use crate::limits::{
    CONNECTION_WINDOW_BYTES, MAX_CANCELLED_CALLS, STREAM_WINDOW_BYTES, TUNNEL_OLDER_MEMBER_INTERVAL,
};
use crate::net::{listen, tls};

/// A member that can be reached again is noticed within this part of an election timeout.
const RETRIES_PER_ELECTION_TIMEOUT: u32 = 4;

/// Owns one task for each other member.
#[derive(Clone)]
pub struct TunnelOffers {
    pub own_id: u64,
    pub routes: Routes,
    pub services: Inbound<tonic::service::Routes>,
    /// The TLS settings of the peer port, if it has any.
    pub tls: Option<tls::Inbound>,
    pub election_timeout: Duration,
}

impl TunnelOffers {
    pub async fn run(self, tracker: TaskTracker, shutdown: CancellationToken) {
        let mut members = self.routes.members.clone();
        let mut tasks: BTreeMap<u64, JoinHandle<()>> = BTreeMap::new();
        loop {
            let current = members.borrow_and_update().clone();
            tasks.retain(|_, task| !task.is_finished());
            for member in current.iter().filter(|member| member.id != self.own_id) {
                tasks
                    .entry(member.id)
                    .or_insert_with(|| tracker.spawn(self.clone().offer_until(member.id, shutdown.clone())));
            }
            if !matches!(shutdown.run_until_cancelled(members.changed()).await, Some(Ok(()))) {
                return;
            }
        }
    }

    async fn offer_until(self, member: u64, shutdown: CancellationToken) {
        let offers = async {
            loop {
                let pause = self.offer(member).await;
                tokio::time::sleep(pause).await;
            }
        };
        // The answer to a member's removal may still be on its way through the tunnel.
        let drained = until_it_lasts(self.routes.members.clone(), self.election_timeout, |members| {
            members.iter().all(|view| view.id != member)
        });
        tokio::select! {
            biased;
            () = shutdown.cancelled() => {}
            () = drained => {}
            () = offers => {}
        }
        self.routes.peers.tunnels().forget(member);
    }

    /// Lasts as long as one call, and returns the pause before the next one.
    async fn offer(&self, member: u64) -> Duration {
        let tunnels = self.routes.peers.tunnels();
        let closed = CancellationToken::new();
        let _close = closed.clone().drop_guard();
        let (writer, outgoing) = writer(&closed);
        let opened = tokio::time::timeout(2 * self.election_timeout, self.open(member, outgoing)).await;
        match opened {
            Ok(Ok(incoming)) => {
                tunnels.mark_reachable(member);
                self.serve(incoming, writer).await;
            }
            Ok(Err(status)) if status.code() == Code::Unimplemented => {
                tunnels.mark_reachable(member);
                return TUNNEL_OLDER_MEMBER_INTERVAL;
            }
            Ok(Err(_)) | Err(_) => {}
        }
        tunnels.mark_unreachable(member);
        self.election_timeout / RETRIES_PER_ELECTION_TIMEOUT
    }

    /// Starts the call, and returns the body of its answer.
    fn open(&self, member: u64, outgoing: Body) -> BoxFuture<'static, Result<Body, Status>> {
        let members = self.routes.members.borrow().clone();
        let node = members.iter().find(|view| view.id == member).map(|view| &view.node);
        let Some(Ok(channel)) = node.map(|node| self.routes.peers.direct(member, node)) else {
            return std::future::ready(Err(Status::unavailable("the member has no usable URL"))).boxed();
        };
        let request = Request::post(PATH).header(header::CONTENT_TYPE, CONTENT_TYPE).body(outgoing);
        let answer = channel.oneshot(request.expect("the path and the header are constants"));
        let body = |answer: Response<Body>| match Status::from_header_map(answer.headers()) {
            Some(refusal) => Err(refusal),
            None => Ok(answer.into_body()),
        };
        answer.map_err(Status::from_error).map(move |answer| body(answer?.map(Body::new))).boxed()
    }

    /// Returns when the call has ended.
    async fn serve(&self, incoming: Body, writer: DuplexStream) {
        let mut reader = reader(incoming);
        // Most tunnels are never used, so the server and its buffers wait for the first byte.
        if !reader.fill_buf().await.is_ok_and(|bytes| !bytes.is_empty()) {
            return;
        }
        // There is no address of origin to check: this member dialled the other end, and verified it for its URL.
        let stream = Box::new(tokio::io::join(reader, writer));
        let Some((stream, _)) = listen::prepare(stream, None, self.tls.clone()).await else { return };
        let services = self.services.clone();
        let service = hyper::service::service_fn(move |request| answer(services.clone(), request));
        let connection = http2::Builder::new(TokioExecutor::new())
            .max_concurrent_streams(None)
            .max_pending_accept_reset_streams(MAX_CANCELLED_CALLS)
            .initial_stream_window_size(STREAM_WINDOW_BYTES)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
            .auto_date_header(false)
            .serve_connection(TokioIo::new(stream), service);
        if let Err(error) = connection.await {
            tracing::debug!(%error, "a tunnel broke");
        }
    }
}

/// Returns once `holds` has been true for `time`. A founder's list of members is empty for a moment, while the first leader
/// replaces its first entry.
async fn until_it_lasts<T>(mut value: watch::Receiver<T>, time: Duration, holds: impl Fn(&T) -> bool) {
    while value.wait_for(&holds).await.is_ok() {
        match tokio::time::timeout(time, value.wait_for(|now| !holds(now))).await {
            Ok(Ok(())) => {}
            Ok(Err(_)) => break,
            Err(_) => return,
        }
    }
    // Raft has stopped, but answers may still be on their way.
    tokio::time::sleep(time).await;
}

/// The peer port's services are always ready.
fn answer(
    mut services: Inbound<tonic::service::Routes>,
    request: Request<Incoming>,
) -> BoxFuture<'static, Result<Response<Body>, Infallible>> {
    services.call(request.map(Body::new)).boxed()
}

#[cfg(test)]
mod tests {
    use tokio::time::timeout;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_member_that_is_missing_for_a_moment_keeps_its_tunnel() {
        let time = Duration::from_secs(1);
        let (is_missing, seen) = watch::channel(true);
        let mut drained = std::pin::pin!(until_it_lasts(seen, time, |is_missing| *is_missing));
        assert!(timeout(time / 2, &mut drained).await.is_err());

        is_missing.send_replace(false);
        assert!(timeout(5 * time, &mut drained).await.is_err());

        is_missing.send_replace(true);
        assert!(timeout(2 * time, drained).await.is_ok());
    }
}
