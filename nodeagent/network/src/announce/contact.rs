//! Finds out whether this node is cut off from the apiserver, and whether a label excludes it from load balancers.
//!
//! A silent watch proves nothing. So the node reads its own Node, but only while it is a candidate for an address.

use std::convert::Infallible;
use std::time::Duration;

use balsa_client::Client;
use k8s_openapi::api::core::v1::Node;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use tracing::debug;

const EXCLUDED: &str = "node.kubernetes.io/exclude-from-external-load-balancers";
const PAUSE: Duration = Duration::from_secs(2);
const READ_TIMEOUT: Duration = Duration::from_secs(5);
/// Leaves time for a second read after one that timed out.
const CUTOFF: Duration = Duration::from_secs(10);

pub struct Contact {
    client: Client,
    node_name: String,
    last_read: watch::Sender<Option<Read>>,
}

#[derive(Clone, Copy)]
struct Read {
    at: Instant,
    is_excluded: bool,
}

impl Contact {
    pub fn new(client: Client, node_name: String) -> Self {
        Self { client, node_name, last_read: watch::Sender::new(None) }
    }

    pub(super) fn is_cut_off(&self) -> bool {
        self.last_read.borrow().is_none_or(|read| read.at.elapsed() > CUTOFF)
    }

    pub(super) fn is_excluded(&self) -> bool {
        self.last_read.borrow().is_some_and(|read| read.is_excluded)
    }

    pub(super) async fn keep(&self) -> Infallible {
        let is_excluded =
            |node: Node| node.metadata.labels.is_some_and(|labels| labels.contains_key(EXCLUDED));
        loop {
            match timeout(READ_TIMEOUT, self.client.get("", &self.node_name)).await {
                Ok(Ok(node)) => {
                    self.last_read
                        .send_replace(Some(Read { at: Instant::now(), is_excluded: is_excluded(node) }));
                }
                failure => debug!(?failure, "the node could not read its Node"),
            }
            sleep(PAUSE).await;
        }
    }
}
