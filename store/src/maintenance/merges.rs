//! Pauses RocksDB's own merges of the values while their output would fill the disk.
//!
//! RocksDB does not look at the free space first. A merge that takes all of it fails the next write, also after each restart.

use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use crate::backend::Column;
use crate::backend::space::{DiskUsage, check_room};
use crate::host;
use crate::limits::{ARCHIVE_TIGHT_TRIM_INTERVAL, ARCHIVE_TRIM_INTERVAL, TIGHT_DISK_BYTES};
use crate::mvcc::Mvcc;

/// Counting the live values reads them, so a paused member rests so many times as long in between.
const REST_FACTOR: u32 = 20;

pub async fn run(mvcc: Mvcc, shutdown: CancellationToken) {
    let mut had_room = true;
    while let Some(disk) = disk_usage(&mvcc) {
        let began = Instant::now();
        let backend = mvcc.version().backend.clone();
        let decide = move || {
            // A merge that leaves little frees space, however large its input is.
            let has_room = disk.free_bytes >= disk.merge_bytes() || check_room(&*backend, Column::Kv).is_ok();
            backend.allow_merges(has_room);
            has_room
        };
        let Ok(has_room) = host::spawn_blocking(decide).await else { return };
        if had_room && !has_room {
            tracing::warn!(
                "the disk has no room for a copy of the values, so their files are not merged: shrink the store, or add space"
            );
        }
        had_room = has_room;
        let interval = if disk.free_bytes < TIGHT_DISK_BYTES {
            ARCHIVE_TIGHT_TRIM_INTERVAL
        } else {
            ARCHIVE_TRIM_INTERVAL
        };
        let rest = if has_room { began.elapsed() } else { began.elapsed() * REST_FACTOR };
        if shutdown.run_until_cancelled(sleep(interval.max(rest))).await.is_none() {
            return;
        }
    }
}

fn disk_usage(mvcc: &Mvcc) -> Option<DiskUsage> {
    mvcc.version().backend.disk_usage()
}
