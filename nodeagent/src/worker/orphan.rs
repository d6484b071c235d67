//! What the runtime and the disk have of pods that nobody wants: deleted while the agent was away.

use std::sync::Arc;
use std::time::Duration;

use tracing::{Instrument, error_span, info, warn};

use super::storage;
use super::task::Shared;
use crate::pod::{kept_logs, label};
use crate::runtime::{Result, Runtime};
use crate::{blocking, limits};

/// Stops and removes everything of the pod, with the grace that its containers were made with.
pub async fn end(shared: Arc<Shared>, uid: String) {
    let span = error_span!("pod", uid);
    end_whole(shared, uid).instrument(span).await;
}

async fn end_whole(shared: Arc<Shared>, uid: String) {
    info!("ending a pod that is not known any more");
    if let Err(error) = end_in_runtime(shared.runtime.as_ref(), &uid).await {
        warn!(%error, "orphaned pod not ended; tried again later");
        return tokio::time::sleep(limits::SANDBOX_BACKOFF.longest).await;
    }
    let (paths, owned) = (shared.paths.clone(), uid.clone());
    blocking::run(move || paths.logs_by_uid(&owned).for_each(|logs| kept_logs::keep_pod(&paths, &logs)))
        .await;
    if let Err(error) = storage::remove(&shared, &uid).await {
        warn!(%error, "volumes of an orphaned pod not removed; tried again later");
    }
    // The dispatcher tries again at once while the folder is there.
    if shared.paths.holds(&uid) {
        tokio::time::sleep(limits::SANDBOX_BACKOFF.longest).await;
    }
}

async fn end_in_runtime(runtime: &dyn Runtime, uid: &str) -> Result<()> {
    let containers = runtime.list_containers(Some(uid)).await?;
    let stops = containers.iter().map(|container| {
        let grace = container.annotations.get(label::POD_GRACE_SECONDS).and_then(|text| text.parse().ok());
        let grace = Duration::from_secs(grace.unwrap_or(30)).max(limits::LEAST_GRACE);
        runtime.stop_container(&container.id, grace)
    });
    futures::future::try_join_all(stops).await?;
    for sandbox in runtime.list_sandboxes(Some(uid)).await? {
        runtime.stop_sandbox(&sandbox.id).await?;
        runtime.remove_sandbox(&sandbox.id).await?;
    }
    Ok(())
}
