//! The work of a list does not grow with the history of its keys. RocksDB's own counters measure it, not a clock.

use std::sync::Arc;

use rocksdb::perf::{PerfContext, PerfMetric, PerfStatsLevel, set_perf_stats};

use super::compaction::Compaction;
use super::write::Writer;
use super::{KeyRange, load};
use crate::backend::{Backend, RocksBackend};

const KEYS: u8 = 20;
const VERSIONS: u16 = 500;
const FAR_BACK: u16 = 200;
const SKIPPED_PER_ROW: u64 = 40;

#[test]
fn a_list_passes_neither_old_versions_nor_their_tombstones() {
    let dir = tempfile::tempdir().unwrap();
    let backend: Arc<dyn Backend> = Arc::new(RocksBackend::open(dir.path(), None).unwrap());
    let mut writer = Writer::new(load::load(&backend).unwrap().version, None);
    for version in 1..=VERSIONS {
        (1..=KEYS).for_each(|key| writer.put(&[key], &version.to_be_bytes(), 0));
        writer.finish(0);
    }
    let now = writer.commit(|_| {}).unwrap().revision;
    let check = |state: &str| {
        // The last is too far back for a replay.
        for back in [0, 1, FAR_BACK] {
            set_perf_stats(PerfStatsLevel::EnableCount);
            let mut counters = PerfContext::default();
            counters.reset();
            let rows = writer.reader().rows(&KeyRange::all(), now - i64::from(back), 0, true).unwrap();
            let skipped = counters.metric(PerfMetric::InternalKeySkippedCount)
                + counters.metric(PerfMetric::InternalDeleteSkippedCount);
            assert_eq!(rows.len(), usize::from(KEYS));
            assert!(rows.iter().all(|row| row.value[..] == (VERSIONS - back).to_be_bytes()));
            let allowed = 1..=u64::from(KEYS) * SKIPPED_PER_ROW;
            assert!(allowed.contains(&skipped), "{state}, {back} back: {skipped} records were skipped");
        }
    };
    check("updated");
    backend.sync().unwrap();
    let mut compaction =
        Compaction::resume(&*backend, load::NEVER_COMPACTED, now - i64::from(FAR_BACK)).unwrap();
    while !compaction.step(&*backend).unwrap() {}
    check("compacted");
    backend.sync().unwrap();
    check("flushed");
}
