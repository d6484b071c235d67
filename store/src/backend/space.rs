//! Tells how much of the disk the state takes, and whether there is room to rewrite it.

use std::io;
use std::path::Path;

use nix::sys::statvfs::statvfs;

use super::{Backend, BackendError, Column};
use crate::limits::{ARCHIVE_REWRITE_STEP_BYTES, LARGEST_MERGE_BYTES, ROOM_VIEW_WAIT, WRITE_HEADROOM_BYTES};

#[derive(Debug, Clone, Copy)]
pub struct DiskUsage {
    pub free_bytes: u64,
    /// It includes trimmed records until their tables are rewritten.
    pub archive_bytes: u64,
    /// Tables and write buffers, in the order of [`Column::ALL`].
    pub column_bytes: [u64; Column::ALL.len()],
}

impl DiskUsage {
    /// The free space that one merge of the values may need, with the writes beside it.
    pub fn merge_bytes(&self) -> u64 {
        self.column_bytes[Column::Kv as usize].min(LARGEST_MERGE_BYTES) + WRITE_HEADROOM_BYTES
    }
}

pub struct FileSystem {
    pub total_bytes: u64,
    pub free_bytes: u64,
}

impl FileSystem {
    /// Returns `None` if the file system does not tell its size.
    pub fn of(path: &Path) -> Option<FileSystem> {
        let blocks = statvfs(path).ok().filter(|blocks| blocks.blocks() > 0)?;
        // Root may use the reserved blocks too.
        let free =
            if nix::unistd::geteuid().is_root() { blocks.blocks_free() } else { blocks.blocks_available() };
        let bytes = |count: u64| count.saturating_mul(blocks.fragment_size());
        Some(FileSystem { total_bytes: bytes(blocks.blocks()), free_bytes: bytes(free) })
    }
}

/// A rewrite keeps the old tables until the new ones are complete. If it fills the disk, the next write stops the member.
pub fn check_room(backend: &dyn Backend, column: Column) -> Result<(), BackendError> {
    let Some(disk) = backend.disk_usage() else { return Ok(()) };
    let with_headroom = |bytes: u64| bytes + bytes.min(WRITE_HEADROOM_BYTES);
    let step = if column == Column::Meta { ARCHIVE_REWRITE_STEP_BYTES } else { u64::MAX };
    let stored = disk.column_bytes[column as usize].min(step);
    if with_headroom(stored) <= disk.free_bytes {
        return Ok(());
    }
    require(column, with_headroom(live_bytes(backend, column, stored)?), disk.free_bytes)?;
    if backend.wait_for_open_views(ROOM_VIEW_WAIT) {
        return Ok(());
    }
    // A rewrite also copies the deleted records that an older view can still see.
    require(column, with_headroom(stored), disk.free_bytes)
}

/// Refuses a step of a rewrite that does not fit.
pub fn require(column: Column, needed: u64, free_bytes: u64) -> Result<(), BackendError> {
    if needed <= free_bytes {
        return Ok(());
    }
    let text = format!(
        "no space: it needs {} MiB, and the disk has {} MiB free",
        needed.div_ceil(1 << 20),
        free_bytes >> 20
    );
    let source = io::Error::new(io::ErrorKind::StorageFull, text).into();
    Err(BackendError::Defragment { column: column.name(), source })
}

/// Counts up to `limit`. RocksDB's own estimate misses recent deletions.
fn live_bytes(backend: &dyn Backend, column: Column, limit: u64) -> Result<u64, BackendError> {
    backend.read(|view| {
        let mut cursor = view.bulk_cursor(column, &[], &[]);
        let mut bytes = 0;
        cursor.seek(&[])?;
        while let Some((key, value)) = cursor.item().filter(|_| bytes < limit) {
            bytes += (key.len() + value.len()) as u64;
            cursor.next()?;
        }
        Ok(bytes.min(limit))
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::backend::WriteBatch;
    use crate::backend::rocks::RocksBackend;

    #[test]
    fn only_a_view_from_before_the_last_write_is_waited_for() {
        let dir = tempfile::tempdir().unwrap();
        let backend = RocksBackend::open(dir.path(), None).unwrap();
        let mut batch = WriteBatch::default();
        batch.delete(Column::Kv, b"key".to_vec());
        backend.write(&batch).unwrap();

        let mut read = |_: &dyn crate::backend::View| {
            assert!(backend.wait_for_open_views(Duration::ZERO));
            backend.write(&batch).unwrap();
            assert!(!backend.wait_for_open_views(Duration::ZERO));
        };
        backend.view(&mut read).unwrap();

        assert!(backend.wait_for_open_views(Duration::ZERO));
    }
}
