//! The work of a list does not grow with the history of its keys. RocksDB's own counters measure it, not a clock.

use std::sync::Arc;

use balsa_wire::etcd::mvccpb::KeyValue;
use rocksdb::perf::{PerfContext, PerfMetric, PerfStatsLevel, set_perf_stats};

use super::compaction::Compaction;
use super::write::Writer;
use super::{KeyRange, load};
use crate::backend::{Backend, RocksBackend};

const KEYS: u8 = 20;
const VERSIONS: u16 = 500;
const FAR_BACK: u16 = 200;
const SKIPPED_PER_ROW: u64 = 40;

/// Returns the rows, and how many records RocksDB passed for them.
fn list(writer: &Writer, revision: i64) -> (Vec<KeyValue>, u64) {
    set_perf_stats(PerfStatsLevel::EnableCount);
    let mut counters = PerfContext::default();
    counters.reset();
    let rows = writer.reader().rows(&KeyRange::all(), revision, 0, true).unwrap();
    let passed = [PerfMetric::InternalKeySkippedCount, PerfMetric::InternalDeleteSkippedCount];
    (rows, passed.map(|metric| counters.metric(metric)).iter().sum())
}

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
            let (rows, skipped) = list(&writer, now - i64::from(back));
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

#[test]
fn a_list_of_the_far_past_does_not_pass_the_keys_that_were_deleted_before() {
    const DELETED_PER_KEY: u16 = 500;
    let dir = tempfile::tempdir().unwrap();
    let backend: Arc<dyn Backend> = Arc::new(RocksBackend::open(dir.path(), None).unwrap());
    let mut writer = Writer::new(load::load(&backend).unwrap().version, None);
    for key in 1..=KEYS {
        (0..DELETED_PER_KEY).for_each(|at| writer.put(&[[key, 0], at.to_be_bytes()].concat(), b"gone", 0));
        writer.finish(0);
        writer.delete_range(&KeyRange::new(&[key, 0], &[key, 1]));
        writer.put(&[key], b"then", 0);
        writer.finish(0);
    }
    // A compaction keeps the deletes of its own revision.
    writer.put(&[1], b"then", 0);
    writer.finish(0);
    let then = writer.commit(|_| {}).unwrap().revision;
    for _ in 0..FAR_BACK {
        writer.put(&[1], b"now", 0);
        writer.finish(0);
    }
    writer.commit(|_| {}).unwrap();
    let check = |state: &str| {
        let (rows, skipped) = list(&writer, then);
        assert!(
            rows.iter().map(|row| (row.key[0], &row.value[..])).eq((1..=KEYS).map(|key| (key, &b"then"[..])))
        );
        assert!(skipped <= u64::from(KEYS) * SKIPPED_PER_ROW, "{state}: {skipped} records were skipped");
    };
    check("deleted");
    backend.sync().unwrap();
    let mut compaction = Compaction::resume(&*backend, load::NEVER_COMPACTED, then).unwrap();
    while !compaction.step(&*backend).unwrap() {}
    check("compacted");
}
