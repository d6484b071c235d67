//! A file that holds some disk space back for the moment when the disk is full.
//!
//! containerd reports that a container has ended only after it has written that down. Without free space an evicted pod would
//! never end, and so its files would never be deleted.

use std::fs::File;
use std::path::{Path, PathBuf};

use nix::fcntl::{FallocateFlags, fallocate};
use tracing::debug;

use crate::limits;

pub struct Spare {
    path: PathBuf,
    is_held: bool,
}

impl Spare {
    pub fn new(root_dir: &Path) -> Self {
        Self { path: root_dir.join("spare-space"), is_held: false }
    }

    pub async fn hold(&mut self) {
        if std::mem::replace(&mut self.is_held, true) {
            return;
        }
        let path = self.path.clone();
        let allocate = move || -> std::io::Result<()> {
            let file = File::options().append(true).create(true).open(path)?;
            Ok(fallocate(file, FallocateFlags::empty(), 0, limits::SPARE_BYTES.cast_signed())?)
        };
        if let Ok(Err(error)) = tokio::task::spawn_blocking(allocate).await {
            debug!(%error, "no disk space is held back");
        }
    }

    pub async fn release(&mut self) {
        self.is_held = false;
        tokio::fs::remove_file(&self.path).await.ok();
    }
}
