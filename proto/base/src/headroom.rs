//! Keeps a large file, such as a snapshot, from taking the last space of a disk. A member of the store would stop without it.

use std::fs::File;
use std::io::{self, Write};
use std::os::fd::AsFd;

/// It covers one flush of the store and two segments of its log.
const SPARED_BYTES: u64 = 64 << 20;
/// A disk that is too small for a store spares only one of so many parts.
const DISK_PARTS: u64 = 8;
const CHECK_EVERY_BYTES: usize = 1 << 20;

/// Counts the writes to one file.
#[derive(Debug, Default)]
pub struct Headroom {
    unchecked_bytes: usize,
}

impl Headroom {
    /// Call it before each write. The error has the kind `StorageFull`.
    pub fn admit(&mut self, file: impl AsFd, bytes: usize) -> io::Result<()> {
        self.unchecked_bytes += bytes;
        if self.unchecked_bytes < CHECK_EVERY_BYTES {
            return Ok(());
        }
        // Some file systems do not tell their size.
        if let Some(disk) = rustix::fs::fstatvfs(file).ok().filter(|disk| disk.f_blocks > 0) {
            let spared = SPARED_BYTES.min(disk.f_blocks.saturating_mul(disk.f_frsize) / DISK_PARTS);
            // Root may use the reserved blocks too.
            let free = if rustix::process::geteuid().is_root() { disk.f_bfree } else { disk.f_bavail };
            if free.saturating_mul(disk.f_frsize) < spared + bytes as u64 {
                let text =
                    format!("no space: it would leave less than {} MiB of its disk free", spared >> 20);
                return Err(io::Error::new(io::ErrorKind::StorageFull, text));
            }
        }
        self.unchecked_bytes = 0;
        Ok(())
    }
}

/// A file whose writes pass a [`Headroom`].
pub struct SparingFile {
    pub file: File,
    headroom: Headroom,
}

impl From<File> for SparingFile {
    fn from(file: File) -> Self {
        Self { file, headroom: Headroom::default() }
    }
}

impl Write for SparingFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.headroom.admit(&self.file, bytes.len())?;
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}
