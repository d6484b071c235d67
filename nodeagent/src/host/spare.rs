//! A file that holds some disk space back for the moment when the disk is full.
//!
//! containerd reports that a container has ended only after it has written that down. Without free space an evicted pod would
//! never end, and so its files would never be deleted.

use std::fs::File;
use std::path::{Path, PathBuf};

use nix::fcntl::{FallocateFlags, fallocate};
use nix::sys::statvfs::statvfs;
use tracing::debug;

use crate::limits;

pub struct Spare {
    path: PathBuf,
    is_held: bool,
}

/// Counts the blocks that only root may use as free, because the runtime can write into them.
pub fn is_full(folder: &Path) -> bool {
    statvfs(folder).is_ok_and(|fs| {
        fs.blocks() > 0 && fs.blocks_free().saturating_mul(fs.fragment_size()) < limits::SPARE_BYTES / 2
    })
}

/// Makes room for the start of the runtime.
pub async fn release_if_full(root_dir: &Path) {
    if is_full(root_dir) {
        Spare::new(root_dir).release().await;
    }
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
        #[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
        let allocate = move || -> std::io::Result<()> {
            let file = File::options().append(true).create(true).open(path)?;
            Ok(fallocate(file, FallocateFlags::empty(), 0, limits::SPARE_BYTES.cast_signed())?)
        };
        if let Ok(Err(error)) = balsa_base::task::spawn_blocking(allocate).await {
            debug!(%error, "no disk space is held back");
        }
    }

    pub async fn release(&mut self) {
        self.is_held = false;
        tokio::fs::remove_file(&self.path).await.ok();
    }
}
