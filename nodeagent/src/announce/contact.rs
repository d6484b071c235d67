//! Decides whether this node may answer at all. A node that is cut off from the apiserver has a stale view, so it stops.
//!
//! A silent watch proves nothing. So the node reads its own Node, but only while it is a candidate for an address.

use std::convert::Infallible;
use std::time::Duration;

use balsa_proto::client::Client;
use balsa_proto::flags::duration;
use k8s_openapi::api::core::v1::Node;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use tracing::debug;

const EXCLUDED: &str = "node.kubernetes.io/exclude-from-external-load-balancers";
const PAUSE: Duration = Duration::from_secs(2);
const READ_TIMEOUT: Duration = Duration::from_secs(5);
/// Leaves time for a second read after one that failed.
const CUTOFF_MIN: Duration = Duration::from_secs(5);

pub struct Contact {
    client: Client,
    node_name: String,
    cutoff: Duration,
    /// When the apiserver last showed a Node that may answer.
    confirmed: watch::Sender<Option<Instant>>,
}

/// A value of `--load-balancer-cutoff`.
pub fn parse_cutoff(text: &str) -> Result<Duration, String> {
    let cutoff = Some(duration::parse(text)?).filter(|cutoff| *cutoff >= CUTOFF_MIN);
    cutoff.ok_or_else(|| {
        format!("it must be at least {CUTOFF_MIN:?}, or one failed request would move addresses")
    })
}

impl Contact {
    pub fn new(client: Client, node_name: String, cutoff: Duration) -> Self {
        Self { client, node_name, cutoff, confirmed: watch::Sender::new(None) }
    }

    pub(super) fn may_answer(&self) -> bool {
        self.confirmed.borrow().is_some_and(|at| at.elapsed() < self.cutoff)
    }

    pub(super) async fn keep(&self) -> Infallible {
        let is_excluded =
            |node: Node| node.metadata.labels.is_some_and(|labels| labels.contains_key(EXCLUDED));
        loop {
            match timeout(READ_TIMEOUT, self.client.get("", &self.node_name)).await {
                Ok(Ok(node)) => _ = self.confirmed.send_replace((!is_excluded(node)).then(Instant::now)),
                failure => debug!(?failure, "the node could not read its Node"),
            }
            sleep(PAUSE).await;
        }
    }
}
