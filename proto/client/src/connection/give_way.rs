//! Lets the controllers and the scheduler reach a restarted server before the nodes do.
//!
//! The TLS handshakes of 5,000 nodes take longer than a leader may go without renewing its lease, and the server cannot tell who
//! is who before them. So a node that finds the port open again waits, for a random part of the outage. Small clusters restart
//! quickly, and hardly wait.

use balsa_base::backoff::jittered;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use http::Uri;
use tokio::time::{Instant, sleep};

use super::limits::{GIVE_WAY_LONGEST, GIVE_WAY_OUTAGE};
use super::link;

/// Returns when the node may dial, or false if no server listens yet.
pub async fn wait_for_turn(servers: &[Uri], lost_at: Instant) -> bool {
    if lost_at.elapsed() >= GIVE_WAY_OUTAGE {
        return true;
    }
    let probes = FuturesUnordered::from_iter(servers.iter().map(link::is_listening));
    let is_back = probes.any(std::future::ready).await;
    if is_back {
        // From a quarter to all of it.
        sleep(jittered(jittered(lost_at.elapsed().min(GIVE_WAY_LONGEST)))).await;
    }
    is_back
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use tokio::net::TcpSocket;

    use super::super::{FollowedAccess, Handle};
    use super::*;
    use crate::{ClientConfig, Credential};

    fn bound(port: u16) -> TcpSocket {
        let socket = TcpSocket::new_v4().unwrap();
        socket.set_reuseport(true).unwrap();
        socket.bind(([127, 0, 0, 1], port).into()).unwrap();
        socket
    }

    /// Returns how long the client takes once the server is back, and how many connections it makes.
    async fn reconnect(is_node: bool, outage: Duration) -> (Duration, usize) {
        let restarted = bound(0);
        let address = restarted.local_addr().unwrap();
        let first = bound(address.port()).listen(8).unwrap();
        let mut config = ClientConfig::new(
            &format!("http://{address}"),
            Vec::new(),
            Credential::Token("token".into()),
            "test",
        );
        (config.is_node, config.skips_verification) = (is_node, true);
        let client = Handle::spawn(Arc::new(FollowedAccess::new(&config).unwrap()));
        let link = client.link().await.unwrap();
        drop(first);
        link.cut();
        while client.link().await.is_ok() {
            tokio::task::yield_now().await;
        }
        assert!(client.link().await.is_err_and(|cause| cause.contains("refused")));
        tokio::time::pause();
        tokio::time::advance(outage).await;
        tokio::time::resume();
        let (restarted, began) = (restarted.listen(8).unwrap().into_std().unwrap(), Instant::now());
        client.link().await.unwrap();
        (began.elapsed(), restarted.incoming().map_while(Result::ok).count())
    }

    #[tokio::test]
    async fn only_a_node_probes_and_waits_and_only_after_a_short_outage() {
        let short = Duration::from_secs(1);
        let (waited, connections) = reconnect(true, short).await;
        assert!(waited >= short / 4 && connections == 2, "{waited:?}, {connections}");
        assert_eq!(reconnect(false, short).await.1, 1);
        assert_eq!(reconnect(true, GIVE_WAY_OUTAGE).await.1, 1);
    }
}
