//! Pauses RocksDB's own merges of the values while their output would fill the disk.
//!
//! RocksDB does not look at the free space first. A merge that takes all of it fails the next write, also after each restart.
//! Its merges may leave out the files that hold the deletions, so only a rewrite of all values is known to leave little.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::backend::space::{DiskUsage, check_room};
use crate::backend::{Backend, Column};
use crate::host;
use crate::limits::{
    ARCHIVE_TIGHT_TRIM_INTERVAL, ARCHIVE_TRIM_INTERVAL, STATE_KV_WRITE_BUFFER_BYTES, TIGHT_DISK_BYTES,
};
use crate::mvcc::Mvcc;

/// Counting the live values reads them, so a paused member rests so many times as long in between.
const REST_FACTOR: u32 = 20;

pub async fn run(mvcc: Mvcc, shutdown: CancellationToken) {
    let mut had_room = true;
    let mut rewritten_bytes = 0;
    while let Some(disk) = disk_usage(&mvcc) {
        let began = Instant::now();
        let removed = mvcc.removed_revision();
        let backend = mvcc.version().backend.clone();
        let has_room = disk.free_bytes >= disk.merge_bytes();
        let decide = move || {
            backend.allow_merges(has_room);
            if has_room { 0 } else { rewrite_if_grown(&*backend, rewritten_bytes) }
        };
        let Ok(bytes) = host::spawn_blocking(decide).await else { return };
        let has_rewritten = bytes != rewritten_bytes;
        rewritten_bytes = bytes;
        if had_room && !has_room {
            tracing::warn!(
                "the disk has no room for a copy of the values, so their files are merged only if little of them is live: shrink the store, or add space"
            );
        }
        had_room = has_room;
        let interval = if disk.free_bytes < TIGHT_DISK_BYTES {
            ARCHIVE_TIGHT_TRIM_INTERVAL
        } else {
            ARCHIVE_TRIM_INTERVAL
        };
        let worked = began.elapsed();
        let pause = async {
            sleep(interval.max(worked)).await;
            if !has_rewritten && !has_room {
                rest(&mvcc, removed, worked).await;
            }
        };
        if shutdown.run_until_cancelled(pause).await.is_none() {
            return;
        }
    }
}

/// A compaction after `removed` ends the rest, because it may have left little enough to rewrite.
async fn rest(mvcc: &Mvcc, removed: i64, worked: Duration) {
    timeout(worked * REST_FACTOR, mvcc.compaction_removed(removed + 1)).await.ok();
}

/// Takes and returns the size that the last rewrite has left.
fn rewrite_if_grown(backend: &dyn Backend, rewritten_bytes: u64) -> u64 {
    let size = || backend.disk_usage().map_or(0, |disk| disk.column_bytes[Column::Kv as usize]);
    let has_grown = size() >= rewritten_bytes + STATE_KV_WRITE_BUFFER_BYTES as u64;
    // A rewrite checks its room too, but only after a flush, which would add a small file at each try.
    if has_grown
        && check_room(backend, Column::Kv).and_then(|()| backend.defragment_column(Column::Kv)).is_ok()
    {
        size()
    } else {
        rewritten_bytes
    }
}

fn disk_usage(mvcc: &Mvcc) -> Option<DiskUsage> {
    mvcc.version().backend.disk_usage()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::backend::MemoryBackend;
    use crate::mvcc::load::load;

    #[tokio::test(start_paused = true)]
    async fn a_compaction_during_a_slow_count_ends_the_rest() {
        let backend: Arc<dyn Backend> = Arc::new(MemoryBackend::new());
        let mvcc = Mvcc::new(load(&backend).unwrap().version, 0);
        let removed = mvcc.removed_revision();
        let worked = Duration::from_secs(5);
        let began = Instant::now();
        rest(&mvcc, removed, worked).await;
        assert_eq!(began.elapsed(), worked * REST_FACTOR);

        mvcc.compaction_done(1);

        let began = Instant::now();
        rest(&mvcc, removed, worked).await;
        assert_eq!(began.elapsed(), Duration::ZERO);
    }
}
