//! The temporary file of a snapshot that is being sent: written once, then read once.
//!
//! It is as large as the state. Left to itself, the kernel would cache all of it, write it in one burst and free it in one step, and
//! the log's syncs would wait behind each of those. So it goes to the disk, and leaves it, [`SNAPSHOT_SYNC_BYTES`] at a time.

use std::fs::File;
use std::io::{self, Seek, SeekFrom, Write};
use std::ops::Range;
use std::os::unix::fs::FileExt;

use balsa_base::headroom::Headroom;
use nix::fcntl::{FallocateFlags, PosixFadviseAdvice, fallocate, posix_fadvise};

use crate::limits::SNAPSHOT_SYNC_BYTES;

const STEP_BYTES: u64 = SNAPSHOT_SYNC_BYTES as u64;

#[derive(Debug)]
pub struct Spool {
    file: File,
    headroom: Headroom,
    unsynced_bytes: usize,
    read_bytes: u64,
    freed_bytes: u64,
}

impl Spool {
    /// `file` is empty and has no name.
    pub fn new(file: File) -> Self {
        Spool { file, headroom: Headroom::default(), unsynced_bytes: 0, read_bytes: 0, freed_bytes: 0 }
    }

    /// Reads the next bytes. They cannot be read again.
    pub fn drain(&mut self, bytes: &mut [u8]) -> io::Result<()> {
        self.file.read_exact_at(bytes, self.read_bytes)?;
        self.read_bytes += bytes.len() as u64;
        self.free_before(self.read_bytes);
        Ok(())
    }

    /// Reads a part of the file, which stays on disk until the spool is dropped.
    pub fn reader(&self, span: Range<u64>) -> impl io::Read {
        Part { file: &self.file, span }
    }

    fn free_before(&mut self, end: u64) {
        while self.freed_bytes + STEP_BYTES <= end {
            let hole = FallocateFlags::FALLOC_FL_PUNCH_HOLE | FallocateFlags::FALLOC_FL_KEEP_SIZE;
            // A file system without holes frees the file when it is closed.
            let _ = fallocate(&self.file, hole, self.freed_bytes.cast_signed(), STEP_BYTES.cast_signed());
            self.freed_bytes += STEP_BYTES;
        }
    }
}

struct Part<'a> {
    file: &'a File,
    span: Range<u64>,
}

impl io::Read for Part<'_> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        let length = (self.span.end - self.span.start).min(bytes.len() as u64);
        self.file.read_exact_at(&mut bytes[..length as usize], self.span.start)?;
        self.span.start += length;
        Ok(length as usize)
    }
}

impl Write for Spool {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.unsynced_bytes >= SNAPSHOT_SYNC_BYTES {
            self.file.sync_data()?;
            // Only advice: pages that stay cost memory and nothing else.
            let _ = posix_fadvise(&self.file, 0, 0, PosixFadviseAdvice::POSIX_FADV_DONTNEED);
            self.unsynced_bytes = 0;
        }
        self.headroom.admit(&self.file, bytes.len())?;
        let written = self.file.write(bytes)?;
        self.unsynced_bytes += written;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl Seek for Spool {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.file.seek(to)
    }
}

impl Drop for Spool {
    /// Frees what a client that went away has left.
    fn drop(&mut self) {
        self.free_before(self.file.metadata().map_or(0, |metadata| metadata.len()));
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt;

    use super::*;

    #[test]
    fn it_returns_every_byte_and_frees_only_what_was_read() -> io::Result<()> {
        let written: Vec<u8> = (0..4 * SNAPSHOT_SYNC_BYTES).map(|at| (at % 251) as u8 + 1).collect();
        let file = tempfile::tempfile()?;
        let steps_held = || file.metadata().map(|metadata| metadata.blocks() * 512 / STEP_BYTES);
        let mut spool = Spool::new(file.try_clone()?);
        written.chunks(300_000).try_for_each(|chunk| spool.write_all(chunk))?;
        let mut read = vec![0; 5 * SNAPSHOT_SYNC_BYTES / 2];
        read.chunks_mut(300_000).try_for_each(|chunk| spool.drain(chunk))?;
        assert!(written.starts_with(&read));
        assert!(steps_held()? <= 2);
        drop(spool);
        assert_eq!(steps_held()?, 0);
        Ok(())
    }
}
