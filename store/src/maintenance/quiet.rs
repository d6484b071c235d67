//! Gives back the buffers and caches that a burst of writes has filled, once the store is quiet again.

use tokio_util::sync::CancellationToken;

use crate::limits::{BURST_REVISIONS, QUIET_REVISIONS, QUIET_TIME};
use crate::mvcc::Mvcc;

pub(crate) async fn run(mvcc: Mvcc, shutdown: CancellationToken) {
    let mut seen = Seen::at(&mvcc.version());
    while shutdown.run_until_cancelled(tokio::time::sleep(QUIET_TIME)).await.is_some() {
        let version = mvcc.version();
        if seen.is_due([version.revision, version.compact_revision])
            && let Err(error) = mvcc.release_memory()
        {
            tracing::warn!(%error, "the write buffers could not be flushed");
        }
    }
}

/// Each is a revision and a compacted revision. A compaction fills the caches again, minutes after the burst.
struct Seen {
    last: [i64; 2],
    released: [i64; 2],
}

impl Seen {
    fn at(version: &crate::mvcc::Version) -> Self {
        let last = [version.revision, version.compact_revision];
        Self { last, released: last }
    }

    fn is_due(&mut self, now: [i64; 2]) -> bool {
        let work_since = |then: [i64; 2]| (now[0] - then[0]).max(now[1] - then[1]);
        let is_due = work_since(self.last) < QUIET_REVISIONS && work_since(self.released) >= BURST_REVISIONS;
        *self = Self { last: now, released: if is_due { now } else { self.released } };
        is_due
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn memory_is_released_once_after_a_burst_and_once_after_its_compaction() {
        let mut seen = super::Seen { last: [0, 0], released: [0, 0] };
        let looks = [[30, 0], [5000, 0], [9000, 0], [9030, 0], [9060, 0], [9090, 9000], [9120, 9000]];
        assert_eq!(looks.map(|now| seen.is_due(now)), [false, false, false, true, false, false, true]);
    }
}
