//! The private directory of a sandbox. If a sandbox is killed, the user's next one removes its directory.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;

use anyhow::{Context, Result};
use balsa_nodeagent::remove_tree::remove_tree;
use tempfile::TempDir;

const PREFIX: &str = "balsa-sandbox-";
/// Created after the directory is locked. So a directory with this file and no lock is of a dead sandbox.
const MARKER: &str = ".balsa-sandbox";

pub struct Directory {
    path: TempDir,
    _lock: File,
}

impl Directory {
    pub fn create(parent: &Path) -> Result<Self> {
        let create = || {
            let mut builder = tempfile::Builder::new();
            let path =
                builder.prefix(PREFIX).permissions(Permissions::from_mode(0o700)).tempdir_in(parent)?;
            let lock = File::open(path.path())?;
            lock.lock()?;
            File::create(path.path().join(MARKER))?;
            io::Result::Ok(Self { path, _lock: lock })
        };
        remove_abandoned(parent);
        create().with_context(|| {
            format!("create a directory in {} (--temp-dir chooses another)", parent.display())
        })
    }

    pub fn path(&self) -> &Path {
        self.path.path()
    }
}

fn remove_abandoned(parent: &Path) {
    for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
        let path = entry.path();
        if entry.file_name().as_encoded_bytes().starts_with(PREFIX.as_bytes())
            && entry.metadata().is_ok_and(|it| it.is_dir() && it.uid() == nix::unistd::geteuid().as_raw())
            && path.join(MARKER).is_file()
            && let Ok(lock) = File::open(&path)
            && lock.try_lock().is_ok()
            && let Err(error) = remove_tree(&path)
        {
            tracing::warn!(%error, "cannot remove the abandoned sandbox {}", path.display());
        }
    }
}
