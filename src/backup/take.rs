//! Takes one backup: snapshot, archive, upload, and the check by reading it back.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use balsa_wire::etcd::etcdserverpb::SnapshotRequest;
use balsa_wire::etcd::etcdserverpb::maintenance_client::MaintenanceClient;
use tokio::io::AsyncWriteExt;
use tokio::time::timeout;
use tonic::transport::Channel;

use super::KEY_FILES;
use super::archive::{self, Files, Manifest};
use super::destination::Destination;
use super::limits::SNAPSHOT_SILENCE;
use super::name::Name;
use super::spool::Spool;
use crate::layout::Layout;
use crate::lock::FilesLock;
use crate::machine::State;
use crate::machine::record::LastBackup;
use crate::machine::store_client::plain;
use crate::presence;

pub async fn take(layout: &Layout, member: Channel, destination: &Destination) -> Result<(Name, LastBackup)> {
    let State { identity, cluster, .. } = State::load(layout)?;
    let name = Name::now(&cluster.id);
    let version = env!("CARGO_PKG_VERSION").to_owned();
    let manifest =
        Manifest { format: archive::FORMAT, version, cluster, machine: identity.name, time: name.time };
    let keys = FilesLock::acquire(layout).and_then(|_lock| read_keys(layout))?;
    let scratch = layout.data_dir.clone();
    let snapshot = snapshot(member, &scratch).await.context("take a snapshot of the store")?;
    let packed = tokio::task::spawn_blocking(move || archive::write(&manifest, &keys, &snapshot, &scratch));
    let archive =
        packed.await?.with_context(|| format!("pack the backup in {}", layout.data_dir.display()))?;
    let backup = deposit(destination, &name, archive, &layout.data_dir).await?;
    Ok((name, backup))
}

pub fn read_keys(layout: &Layout) -> Result<Files> {
    let read = |name: &str| Ok((name.to_owned(), presence::read(&layout.data_dir.join(name))?));
    KEY_FILES.into_iter().map(read).collect()
}

/// A file that cannot be read back is deleted, so that it is never counted as a backup.
pub async fn deposit(
    destination: &Destination,
    name: &Name,
    archive: Spool,
    scratch: &Path,
) -> Result<LastBackup> {
    destination.put(&name.to_string(), archive).await?;
    let checked = read_back(destination, name, scratch).await;
    if checked.is_err()
        && let Err(error) = destination.delete(&name.to_string()).await
    {
        tracing::warn!("a backup that failed its check stays: {error:#}");
    }
    checked
}

pub async fn read_back(destination: &Destination, name: &Name, scratch: &Path) -> Result<LastBackup> {
    let checked = destination.read(&name.to_string(), scratch).await?;
    let location = format!("{destination}{name}");
    let is_same = |manifest: Manifest| manifest.time == name.time && manifest.cluster.id == name.cluster;
    ensure!(checked.manifest.is_some_and(is_same), "{location} holds another backup than its name says");
    Ok(LastBackup { time: name.time, location, revision: checked.status.revision, bytes: checked.bytes })
}

async fn snapshot(member: Channel, scratch: &Path) -> Result<Spool> {
    let spool = Spool::new(scratch)?;
    let mut file = tokio::fs::File::create(spool.path()).await?;
    let mut client = MaintenanceClient::new(member);
    let mut chunks =
        timeout(SNAPSHOT_SILENCE, client.snapshot(SnapshotRequest {})).await?.map_err(plain)?.into_inner();
    while let Some(chunk) = timeout(SNAPSHOT_SILENCE, chunks.message()).await?.map_err(plain)? {
        file.write_all(&chunk.blob).await?;
    }
    file.flush().await?;
    Ok(spool)
}
