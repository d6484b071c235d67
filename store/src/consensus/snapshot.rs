//! Snapshots: directories of plain files, made by a checkpoint of the state and removed with their last reference.
//!
//! A snapshot that raft builds in order to purge its log has no files, since the member restarts from the synced state itself.
//! Files are made from the current state when a follower needs them.

use std::fs::File;
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use balsa_base::blocking::in_place;

use crate::metrics::instrument::{Gauge, Held};

/// The files that accompany a snapshot's metadata through raft. `None` refers to this member's own state.
#[derive(Debug, Clone)]
pub struct SnapshotFiles(pub Option<Arc<SnapshotDir>>);

/// A directory of one snapshot, made by this process; removed on drop.
#[derive(Debug)]
pub struct SnapshotDir {
    path: PathBuf,
    _counted: Held,
}

impl SnapshotDir {
    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for SnapshotDir {
    #[expect(clippy::disallowed_methods, reason = "runs in `in_place`")]
    fn drop(&mut self) {
        // Already gone when a receiving member has taken the files over.
        if let Err(error) = in_place(|| std::fs::remove_dir_all(&self.path))
            && error.kind() != io::ErrorKind::NotFound
        {
            tracing::warn!(path = %self.path.display(), %error, "a snapshot directory stays behind");
        }
    }
}

/// Hands out names for snapshot directories below `<data-dir>/member/snap`.
#[derive(Debug, Clone)]
pub struct SnapshotRoot {
    root: PathBuf,
    next: Arc<AtomicU64>,
    /// Counts the snapshots that take disk space now.
    pub(crate) in_use: Gauge,
}

const OUTGOING: &str = "out";
const INCOMING: &str = "in";
const FILE: &str = "file";

/// Whether this module made the name: a kind, a dash and a number. A stock etcd keeps its `db` in the same folder.
pub fn is_own(name: &str) -> bool {
    let Some((kind, number)) = name.split_once('-') else { return false };
    [OUTGOING, INCOMING, FILE].contains(&kind)
        && !number.is_empty()
        && number.bytes().all(|byte| byte.is_ascii_digit())
}

impl SnapshotRoot {
    /// Removes the snapshots of earlier runs, and nothing else.
    #[expect(clippy::disallowed_methods, reason = "runs before the member serves")]
    pub fn open(root: PathBuf) -> io::Result<Self> {
        std::fs::create_dir_all(&root)?;
        for entry in std::fs::read_dir(&root)? {
            let entry = entry?;
            if !entry.file_name().to_str().is_some_and(is_own) {
                continue;
            }
            if entry.file_type()?.is_dir() {
                std::fs::remove_dir_all(entry.path())?;
            } else {
                std::fs::remove_file(entry.path())?;
            }
        }
        Ok(SnapshotRoot { root, next: Arc::default(), in_use: Gauge::default() })
    }

    /// A name that is not taken; the directory does not exist yet.
    pub fn outgoing(&self) -> SnapshotDir {
        SnapshotDir { path: self.name(OUTGOING), _counted: self.in_use.held() }
    }

    /// Opens an unlinked file for reading and writing. It cannot outlive the process.
    #[expect(clippy::disallowed_methods, reason = "runs on a blocking thread")]
    pub fn temporary_file(&self) -> io::Result<File> {
        let path = self.name(FILE);
        let file = File::options().read(true).write(true).create_new(true).mode(0o600).open(&path)?;
        std::fs::remove_file(&path)?;
        Ok(file)
    }

    /// A new, empty directory.
    #[expect(clippy::disallowed_methods, reason = "runs in `in_place`")]
    pub fn incoming(&self) -> io::Result<SnapshotDir> {
        let path = self.name(INCOMING);
        in_place(|| std::fs::create_dir(&path))?;
        Ok(SnapshotDir { path, _counted: self.in_use.held() })
    }

    fn name(&self, kind: &str) -> PathBuf {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        self.root.join(format!("{kind}-{number}"))
    }
}
