//! Reserves some space of a tight disk, so that a member that has run out of it can be started and shrunk.
//!
//! Only the operator removes the file. If a start did, a supervisor's restart would give the space to whatever filled the disk.

#![expect(clippy::disallowed_methods, reason = "runs on a blocking thread, or after the member has stopped")]

use std::convert::Infallible;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use balsa_base::causes::with_causes;
use nix::errno::Errno;
use nix::fcntl::{FallocateFlags, fallocate};

use crate::backend::space::FileSystem;
use crate::host;
use crate::limits::{
    RESERVE_BYTES, RESERVE_DISK_PARTS, RESERVE_INTERVAL, RESERVE_LEAST_BYTES, TIGHT_DISK_BYTES,
    WRITE_HEADROOM_BYTES,
};

/// The reserve takes at most one of so many parts of the free space. So it does not return while the operator needs its space.
const FREE_PARTS: u64 = 4;

fn file(data_dir: &Path) -> PathBuf {
    data_dir.join("member/reserved-space")
}

pub async fn keep(data_dir: &Path) -> Infallible {
    loop {
        let data_dir = data_dir.to_owned();
        if let Ok(Err(error)) = host::spawn_blocking(move || take_if_tight(&data_dir)).await {
            tracing::warn!(%error, "no disk space could be reserved for emergencies");
            return std::future::pending().await;
        }
        tokio::time::sleep(RESERVE_INTERVAL).await;
    }
}

fn take_if_tight(data_dir: &Path) -> io::Result<()> {
    let Some(disk) = FileSystem::of(data_dir) else { return Ok(()) };
    let bytes = (disk.total_bytes / RESERVE_DISK_PARTS).clamp(RESERVE_LEAST_BYTES, RESERVE_BYTES);
    let path = file(data_dir);
    if !(FREE_PARTS * bytes..TIGHT_DISK_BYTES).contains(&disk.free_bytes) || path.try_exists()? {
        return Ok(());
    }
    if let Err(error) = fallocate(File::create_new(&path)?, FallocateFlags::empty(), 0, bytes.cast_signed()) {
        fs::remove_file(&path)?;
        return Err(error.into());
    }
    Ok(())
}

/// A directory that is set aside needs no reserve.
pub fn release(data_dir: &Path) -> io::Result<()> {
    match fs::remove_file(file(data_dir)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// Raft and RocksDB pass on only the text of a cause.
pub fn advise_if_full(data_dir: &Path, failure: &dyn std::error::Error) {
    let is_tight = FileSystem::of(data_dir).is_some_and(|disk| disk.free_bytes < WRITE_HEADROOM_BYTES);
    if !is_tight && !with_causes(failure).contains(Errno::ENOSPC.desc()) {
        return;
    }
    let path = file(data_dir);
    let remedy =
        if path.exists() { format!("delete {}", path.display()) } else { "free some space".to_owned() };
    tracing::error!(
        "the disk is full: stop what fills it, {remedy}, start the member, and then shrink the store"
    );
}
