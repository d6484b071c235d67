//! Ends a pod by the node's own decision, for an eviction or a shutdown.

use k8s_openapi::api::core::v1::Pod;
use tokio::task::spawn_blocking;

use super::EVICTED;
use crate::admission::Ledger;
use crate::limits;
use crate::pod::facts;
use crate::pod::paths::Paths;

/// How the pod's worker ends it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Terms {
    pub reason: &'static str,
    /// The pod's own grace period holds if it is shorter.
    pub grace_seconds: i64,
    /// The pod is not at fault and gets the condition `DisruptionTarget`, which the failure policies of Jobs read.
    pub is_disruption: bool,
}

impl Terms {
    pub(crate) const HARD: Self =
        Self { reason: EVICTED, grace_seconds: limits::EVICTION_GRACE_SECONDS, is_disruption: true };
}

/// Returns when the pod has ended and its volumes are freed; false if it had ended before. The caller sets a deadline.
pub async fn end(ledger: &Ledger, paths: &Paths, pod: &Pod, message: String, terms: Terms) -> bool {
    let is_ended = ledger.evict(facts::uid(pod), message, terms).await;
    while is_ended && has_volumes(paths, pod).await {
        tokio::time::sleep(limits::LEAST_PAUSE).await;
    }
    is_ended
}

async fn has_volumes(paths: &Paths, pod: &Pod) -> bool {
    let folder = paths.volumes(facts::uid(pod));
    #[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
    let entries = |folder| std::fs::read_dir(folder).into_iter().flatten().flatten();
    spawn_blocking(move || entries(folder).any(|kind| entries(kind.path()).next().is_some()))
        .await
        .unwrap_or(false)
}
