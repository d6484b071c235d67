//! Undoes the CSI volumes of a pod, from their records alone.

use std::path::Path;

use tonic::Code;
use tracing::debug;

use super::record::Record;
use super::wire::UndoRequest;
use super::{KIND, report};
use crate::host::mounts;
use crate::volume::{Held, Reason, Volumes, entries, io};

/// A volume that fails does not hold up the others.
pub async fn tear_down(volumes: &Volumes, uid: &str, of_pod: &Held) -> Result<(), Reason> {
    let kind = volumes.paths.volumes(uid).join(KIND);
    let folders = of_pod.blocking(move || entries(&kind).map_err(io("list", &kind))).await?;
    futures::future::join_all(folders.iter().map(|folder| release(volumes, folder, of_pod)))
        .await
        .into_iter()
        .collect()
}

async fn release(volumes: &Volumes, folder: &Path, of_pod: &Held) -> Result<(), Reason> {
    let Some(record) = Record::load(folder).await? else { return Record::remove(folder, of_pod).await };
    let held = volumes.locks.hold(&record.unique_name()).await;
    if record.is_called {
        undo(volumes, &record, &held).await?;
    }
    Record::remove(folder, &held).await?;
    if record.needs_attachment
        && let Err(error) = report::in_use(volumes, None).await
    {
        debug!(%error, "the volume is reported as free with the next round");
    }
    Ok(())
}

async fn undo(volumes: &Volumes, record: &Record, held: &Held) -> Result<(), Reason> {
    let driver = volumes.drivers.get(&record.driver_name)?;
    let request = |path: &Path| UndoRequest {
        volume_id: record.volume_handle.clone(),
        path: path.display().to_string(),
    };
    let target = &record.target_path;
    let answer = driver.call(held, "NodeUnpublishVolume", request(target), |mut to, it| async move {
        to.node_unpublish_volume(it).await
    });
    confirm(answer.await, target, held).await?;

    let Some(staging) = &record.staging_path else { return Ok(()) };
    let shares = |other: &Record| {
        other.is_called && other.folder != record.folder && other.staging_path == record.staging_path
    };
    if Record::all(volumes, held).await?.iter().any(shares) {
        return Ok(());
    }
    let answer = driver.call(held, "NodeUnstageVolume", request(staging), |mut to, it| async move {
        to.node_unstage_volume(it).await
    });
    confirm(answer.await, staging, held).await
}

/// Believes the driver only if nothing is left at `path`. A volume that it does not know needs no undoing.
async fn confirm(answer: Result<(), Reason>, path: &Path, held: &Held) -> Result<(), Reason> {
    if !matches!(answer, Err(Reason::Driver { code: Code::NotFound, .. })) {
        answer?;
    }
    let path = path.to_owned();
    #[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
    let remove = move || {
        mounts::remove_mount_point(&path).map_err(|error| Reason::Refused(error.to_string()))?;
        // The folder above goes with its last entry.
        path.parent().map(std::fs::remove_dir);
        Ok(())
    };
    held.blocking(remove).await
}
