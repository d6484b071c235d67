//! Adds up the files below some folders. Its functions block.

#![expect(clippy::disallowed_methods, reason = "its functions run on blocking threads")]

use std::collections::HashSet;
use std::fs::{self, Metadata, OpenOptions};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use nix::fcntl::OFlag;

use crate::limits;

/// Follows no link and enters no other file system.
pub(crate) fn total(folders: Vec<PathBuf>, device: Option<u64>, weigh: fn(&Metadata) -> u64) -> u64 {
    Walk::over(folders, device, weigh).total
}

/// A tree that is too deep to be measured could hide any amount, so it is charged more than a disk holds.
pub(crate) fn charged(folders: Vec<PathBuf>, device: Option<u64>, weigh: fn(&Metadata) -> u64) -> u64 {
    const PEBIBYTE: u64 = 1 << 50;
    let walk = Walk::over(folders, device, weigh);
    if walk.is_too_deep { PEBIBYTE } else { walk.total }
}

/// Enters folders by handle, so that neither a path beyond `PATH_MAX` nor a folder that is swapped for a link misleads it.
struct Walk {
    device: Option<u64>,
    weigh: fn(&Metadata) -> u64,
    total: u64,
    files_left: usize,
    /// The inodes of files with several names, which take their space once.
    linked: HashSet<u64>,
    is_too_deep: bool,
}

impl Walk {
    fn over(folders: Vec<PathBuf>, device: Option<u64>, weigh: fn(&Metadata) -> u64) -> Self {
        let files_left = limits::EVICTION_FILES;
        let mut walk =
            Self { device, weigh, total: 0, files_left, linked: HashSet::new(), is_too_deep: false };
        folders.iter().for_each(|folder| walk.enter(folder, 0));
        walk
    }

    fn enter(&mut self, path: &Path, depth: usize) {
        let flags = (OFlag::O_DIRECTORY | OFlag::O_NOFOLLOW).bits();
        let Ok(folder) = OpenOptions::new().read(true).custom_flags(flags).open(path) else { return };
        for entry in
            fs::read_dir(format!("/proc/self/fd/{}", folder.as_raw_fd())).into_iter().flatten().flatten()
        {
            let Some(left) = self.files_left.checked_sub(1) else { return };
            self.files_left = left;
            let Some(file) = entry.metadata().ok().filter(|file| Some(file.dev()) == self.device) else {
                continue;
            };
            if file.is_dir() || file.nlink() == 1 || self.linked.insert(file.ino()) {
                self.total += (self.weigh)(&file);
            }
            if file.is_dir() && depth == limits::EVICTION_DEPTH {
                self.is_too_deep = true;
            } else if file.is_dir() {
                self.enter(&entry.path(), depth + 1);
            }
        }
    }
}
