//! Ends a pod by the node's own decision, for an eviction or a shutdown.

use balsa_base::task::spawn_blocking;
use k8s_openapi::api::core::v1::Pod;

use crate::admission::Ledger;
use crate::limits;
use crate::pod::facts;
use crate::pod::paths::Paths;
use crate::pod::terms::Terms;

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
