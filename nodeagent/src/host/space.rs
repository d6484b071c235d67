//! The use of a file system, or of one folder on it. Its functions block.

#![expect(clippy::disallowed_methods, reason = "its functions run on blocking threads")]

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use nix::sys::statvfs::statvfs;
use serde::Serialize;

use super::walk::total;

#[derive(Debug, Default, Clone, Copy, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Space {
    pub available_bytes: u64,
    pub capacity_bytes: u64,
    pub used_bytes: u64,
    pub inodes_free: u64,
    pub inodes: u64,
    pub inodes_used: u64,
}

impl Space {
    pub fn of_file_system(path: &Path) -> Option<Self> {
        let fs = statvfs(path).ok()?;
        let bytes = |blocks: u64| blocks.saturating_mul(fs.fragment_size());
        Some(Self {
            available_bytes: bytes(fs.blocks_available()),
            capacity_bytes: bytes(fs.blocks()),
            used_bytes: bytes(fs.blocks().saturating_sub(fs.blocks_free())),
            inodes_free: fs.files_free(),
            inodes: fs.files(),
            inodes_used: fs.files().saturating_sub(fs.files_free()),
        })
    }

    pub fn of_folder(path: &Path) -> Option<Self> {
        let device = Some(path.metadata().ok()?.dev());
        let used_bytes = total(vec![path.into()], device, |file| file.blocks() * 512);
        Some(Self {
            used_bytes,
            inodes_used: total(vec![path.into()], device, |_| 1),
            ..Self::of_file_system(path)?
        })
    }

    /// Has only the used figures.
    pub fn of_file(path: &Path) -> Option<Self> {
        Some(Self {
            used_bytes: path.symlink_metadata().ok()?.blocks() * 512,
            inodes_used: 1,
            ..Self::default()
        })
    }

    /// This file system, with only `parts` counted as used.
    pub fn used_by(self, parts: impl IntoIterator<Item = Self>) -> Self {
        let (used_bytes, inodes_used) =
            parts.into_iter().fold((0, 0), |sum, it| (sum.0 + it.used_bytes, sum.1 + it.inodes_used));
        Self { used_bytes, inodes_used, ..self }
    }
}
