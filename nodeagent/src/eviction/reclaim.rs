//! Frees the disk space of pods that have ended for good.

use balsa_wire::cri::ContainerState;
use tracing::warn;

use crate::runtime::{Result, Runtime};
use crate::worker::task::Shared;

/// The logs go first, because the runtime needs free space to remove a container.
pub async fn ended_pod(shared: &Shared, uid: &str) {
    let (paths, owned) = (shared.paths.clone(), uid.to_owned());
    balsa_base::task::spawn_blocking(move || paths.remove_logs(&owned)).await.ok();
    if let Err(error) = dead_containers(shared.runtime.as_ref(), uid).await {
        warn!(%error, uid, "the containers of an ended pod were not removed");
    }
}

async fn dead_containers(runtime: &dyn Runtime, uid: &str) -> Result<()> {
    for container in runtime.list_containers(Some(uid)).await? {
        if container.state() == ContainerState::ContainerExited {
            runtime.remove_container(&container.id).await?;
        }
    }
    Ok(())
}
