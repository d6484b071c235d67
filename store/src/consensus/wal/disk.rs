//! The file operations of the raft log. Production uses [`HostDisk`], and the simulator has its own disk.
//!
//! Promised: written data survives a power cut once [`LogFile::sync_data`] and [`Disk::syncing`] have completed, and file names
//! once [`Disk::sync_dir`] has. *Not* promised: anything about unsynced data.

#![expect(clippy::disallowed_methods, reason = "runs at the start, or on the log's own threads")]

use std::fmt::Debug;
use std::fs::{File, OpenOptions, TryLockError};
use std::io::{self, Read};
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use nix::fcntl::{PosixFadviseAdvice, posix_fadvise};

use crate::limits::LOG_SEGMENT_BYTES;

pub trait Disk: Debug + Send + Sync + 'static {
    fn make_dir(&self, dir: &Path) -> io::Result<()>;

    /// Creates and locks a file until the returned guard is dropped. Fails with `WouldBlock` if another process holds the lock.
    fn lock(&self, path: &Path) -> io::Result<Box<dyn Debug + Send + Sync>>;

    /// Every file in `dir`, in any order.
    fn list(&self, dir: &Path) -> io::Result<Vec<PathBuf>>;

    fn open(&self, path: &Path) -> io::Result<Arc<dyn LogFile>>;

    /// Creates a synced file of `bytes` zeros. An existing file is truncated first.
    fn create(&self, path: &Path, bytes: u64) -> io::Result<Arc<dyn LogFile>>;

    /// Opens a file in order to overwrite it. `None` means that it is unfit: it lacks the size of a segment, or has a second name.
    /// A disk without this method gets a new file for every segment.
    fn reuse(&self, _path: &Path) -> io::Result<Option<Arc<dyn LogFile>>> {
        Ok(None)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    fn remove(&self, path: &Path) -> io::Result<()>;

    /// Names in a directory survive a power cut once this returns.
    fn sync_dir(&self, dir: &Path) -> io::Result<()>;

    /// How large a segment of the log is.
    fn segment_bytes(&self) -> u64;

    /// Whether filling a segment with zeros, and removing one, are slow enough for threads of their own.
    fn wants_spares(&self) -> bool;

    /// Completes when all earlier syncs have. `None` means that a sync is complete when its call returns.
    fn syncing(&self) -> Option<BoxFuture<'static, io::Result<()>>>;
}

pub trait LogFile: Debug + Send + Sync + 'static {
    fn read_all(&self) -> io::Result<Bytes>;
    fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()>;
    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;
    fn sync_data(&self) -> io::Result<()>;
}

/// The files of this machine.
#[derive(Debug)]
pub struct HostDisk;

impl Disk for HostDisk {
    fn make_dir(&self, dir: &Path) -> io::Result<()> {
        std::fs::create_dir_all(dir)
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn Debug + Send + Sync>> {
        let file = OpenOptions::new().create(true).truncate(false).write(true).open(path)?;
        match file.try_lock() {
            Ok(()) => Ok(Box::new(Lock(file))),
            Err(TryLockError::WouldBlock) => Err(io::ErrorKind::WouldBlock.into()),
            Err(TryLockError::Error(source)) => Err(source),
        }
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<PathBuf>> {
        std::fs::read_dir(dir)?.map(|entry| Ok(entry?.path())).collect()
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn LogFile>> {
        Ok(Arc::new(OpenOptions::new().read(true).write(true).open(path)?))
    }

    fn create(&self, path: &Path, bytes: u64) -> io::Result<Arc<dyn LogFile>> {
        let file =
            OpenOptions::new().read(true).write(true).create(true).truncate(true).mode(0o600).open(path)?;
        file.set_len(bytes)?;
        file.sync_all()?;
        Ok(Arc::new(file))
    }

    fn reuse(&self, path: &Path) -> io::Result<Option<Arc<dyn LogFile>>> {
        // A link of either kind may belong to someone's backup.
        let metadata = std::fs::symlink_metadata(path)?;
        if !metadata.is_file() || metadata.nlink() != 1 || metadata.len() != LOG_SEGMENT_BYTES {
            return Ok(None);
        }
        let file = OpenOptions::new().read(true).write(true).open(path)?;
        // Only advice. A start reads segments into large pieces of the page cache, which slow down each later sync.
        let _ = posix_fadvise(&file, 0, 0, PosixFadviseAdvice::POSIX_FADV_DONTNEED);
        Ok(Some(Arc::new(file)))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        std::fs::rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        std::fs::remove_file(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        File::open(dir)?.sync_all()
    }

    fn segment_bytes(&self) -> u64 {
        LOG_SEGMENT_BYTES
    }

    fn wants_spares(&self) -> bool {
        true
    }

    fn syncing(&self) -> Option<BoxFuture<'static, io::Result<()>>> {
        None
    }
}

impl LogFile for File {
    fn read_all(&self) -> io::Result<Bytes> {
        let mut bytes = Vec::new();
        let mut file = self;
        file.read_to_end(&mut bytes)?;
        Ok(bytes.into())
    }

    fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        FileExt::read_exact_at(self, bytes, offset)
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        FileExt::write_all_at(self, bytes, offset)
    }

    fn sync_data(&self) -> io::Result<()> {
        File::sync_data(self)
    }
}

/// Closing the file would not unlock it while a child process that is just starting has a copy of the descriptor.
#[derive(Debug)]
struct Lock(File);

impl Drop for Lock {
    fn drop(&mut self) {
        let _ = self.0.unlock();
    }
}
