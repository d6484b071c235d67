//! What compactions leave, however they are cut into steps and by kills, and what a step may take.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::atomic::AtomicUsize;

use balsa_wire::etcd::etcdserverpb::request_op::Request;
use balsa_wire::etcd::etcdserverpb::{
    CompactionRequest, DeleteRangeRequest, PutRequest, RequestOp, TxnRequest,
};
use balsa_wire::store::{Command, command::Op};
use bytes::Bytes;
use proptest::prelude::*;

use super::*;
use crate::apply::{Applier, ApplyOptions};
use crate::backend::{BackendSize, MemoryBackend};
use crate::error::Error;

/// Memory that notes its largest batch, and cannot be read while that is wanted.
#[derive(Debug, Default)]
struct Watched {
    inner: MemoryBackend,
    largest_batch_bytes: AtomicUsize,
    is_unreadable: AtomicBool,
}

impl Backend for Watched {
    fn get(&self, column: Column, key: &[u8]) -> Result<Option<Bytes>, BackendError> {
        self.inner.get(column, key)
    }

    fn write(&self, batch: &WriteBatch) -> Result<(), BackendError> {
        self.largest_batch_bytes.fetch_max(batch.size_bytes(), Ordering::Relaxed);
        self.inner.write(batch)
    }

    fn view(&self, read: &mut dyn FnMut(&dyn View)) -> Result<(), BackendError> {
        if self.is_unreadable.load(Ordering::Relaxed) {
            return Err(BackendError::Read { column: "kv", source: "a bad block".into() });
        }
        self.inner.view(read)
    }

    fn sync(&self) -> Result<(), BackendError> {
        self.inner.sync()
    }

    fn checkpoint(&self, dir: &Path) -> Result<(), BackendError> {
        self.inner.checkpoint(dir)
    }

    fn install(&self, dir: &Path) -> Result<Arc<dyn Backend>, BackendError> {
        self.inner.install(dir)
    }

    fn defragment(&self) -> Result<(), BackendError> {
        self.inner.defragment()
    }

    fn size(&self) -> BackendSize {
        self.inner.size()
    }
}

fn open(backend: &Arc<Watched>) -> (Applier, Mvcc) {
    let (applier, mvcc, _, _) = Applier::open(backend.clone(), ApplyOptions::default()).expect("opens");
    (applier, mvcc)
}

/// Each at a time of its own.
fn apply(applier: &mut Applier, ops: impl IntoIterator<Item = Op>) {
    let log_index = applier.applied_index() + 1;
    let command = |(unix_ms, op)| Command { unix_ms, op: Some(op), ..Command::default() };
    applier.apply_next((log_index as i64 * 1_000_000..).zip(ops).map(command).collect());
}

fn put(key: Vec<u8>) -> PutRequest {
    PutRequest { key: key.into(), value: Bytes::from_static(b"value"), ..PutRequest::default() }
}

/// Revision, key, and whether it was put.
type Row = (Revision, Vec<u8>, bool);

/// Every record that is left; both columns must agree.
fn left(backend: &Watched) -> BTreeSet<Row> {
    let backend: &dyn Backend = backend;
    let read = backend.read(|view| {
        let (mut kv, mut log) = (BTreeSet::new(), BTreeSet::new());
        let mut cursor = view.cursor(Column::Kv, &[], &[]);
        cursor.seek(&[])?;
        while let Some((at, bytes)) = cursor.item() {
            let (key, revision) = codec::parse_kv_key(at).expect("parses");
            let meta = codec::Record::decode_meta(bytes).expect("parses");
            kv.insert((revision, key, meta.kind == Kind::Put));
            cursor.next()?;
        }
        let mut cursor = view.cursor(Column::Log, &[], &[]);
        cursor.seek(&[])?;
        while let Some((at, bytes)) = cursor.item() {
            let (meta, key) = log_record(at, bytes)?;
            log.insert((codec::parse_log_key(at).expect("parses"), key.to_vec(), meta.kind == Kind::Put));
            cursor.next()?;
        }
        assert_eq!(kv, log);
        Ok(log)
    });
    read.expect("memory is readable")
}

/// What a compaction at `target` leaves, by its definition.
fn kept(all: &BTreeSet<Row>, target: i64) -> BTreeSet<Row> {
    let past = all.iter().filter(|(revision, ..)| revision.main <= target);
    let newest: BTreeMap<&[u8], Revision> = past.map(|(revision, key, _)| (&key[..], *revision)).collect();
    let stays = |(revision, key, is_put): &&Row| {
        let is_newest = newest.get(&key[..]) == Some(revision);
        revision.main > target || (is_newest && (*is_put || revision.main == target))
    };
    all.iter().filter(stays).cloned().collect()
}

/// Keys that are put or deleted in one revision; a key may be both, one after the other.
fn change() -> impl Strategy<Value = Vec<(u8, bool)>> {
    proptest::collection::vec((0u8..4, any::<bool>()), 1..4)
}

fn txn(changes: &[(u8, bool)]) -> Op {
    let operation = |(key, is_put): &(u8, bool)| {
        let request = if *is_put {
            Request::RequestPut(put(vec![*key]))
        } else {
            let key = Bytes::copy_from_slice(&[*key]);
            Request::RequestDeleteRange(DeleteRangeRequest { key, ..DeleteRangeRequest::default() })
        };
        RequestOp { request: Some(request) }
    };
    Op::Txn(TxnRequest { success: changes.iter().map(operation).collect(), ..TxnRequest::default() })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]
    #[test]
    fn leaves_exactly_what_can_be_read(
        changes in proptest::collection::vec(change(), 1..40),
        // Each compaction goes on by so many revisions, and is killed after so many steps.
        compactions in proptest::collection::vec((0i64..12, 0usize..12), 1..8), step_records in 1usize..6,
    ) {
        let backend = Arc::new(Watched::default());
        let (mut applier, mvcc) = open(&backend);
        apply(&mut applier, changes.iter().map(|changes| txn(changes)));
        let (all, last) = (left(&backend), mvcc.revision());
        drop(applier);
        let (mut finished, mut target) = (load::NEVER_COMPACTED, 0);
        for (at, (further, steps)) in compactions.iter().enumerate() {
            target = (target + further).min(last);
            let steps = if at + 1 == compactions.len() { usize::MAX } else { *steps };
            let mut compaction = Compaction::resume(&*backend, finished, target).expect("resumes");
            compaction.step_records = step_records;
            let mut done = false;
            for _ in 0..steps {
                done = compaction.step(&*backend).expect("works");
                if done {
                    finished = target;
                    break;
                }
            }
            if done {
                prop_assert_eq!(left(&backend), kept(&all, target), "compacted at {}", target);
            }
        }
    }
}

/// Issue 9: a key with a million versions took half a gigabyte, on all members at once, and again after each restart.
#[test]
fn many_versions_of_one_key_go_in_bounded_steps_and_once() {
    const VERSIONS: usize = 20 * COMPACTION_STEP_RECORDS;
    let backend = Arc::new(Watched::default());
    let (mut applier, mvcc) = open(&backend);
    apply(&mut applier, (0..VERSIONS).map(|_| Op::Put(put(b"busy".to_vec()))));
    apply(&mut applier, (0..40).map(|_| Op::Put(put(vec![b'k'; COMPACTION_STEP_BYTES / 8]))));
    drop(applier);
    backend.largest_batch_bytes.store(0, Ordering::Relaxed);
    let (mut steps, mut removed) = (0, 0);
    loop {
        // Killed after each step.
        let mut compaction =
            Compaction::resume(&*backend, load::NEVER_COMPACTED, mvcc.revision()).expect("resumes");
        let done = compaction.step(&*backend).expect("works");
        (steps, removed) = (steps + 1, removed + compaction.removed);
        if done {
            break;
        }
    }
    assert_eq!((left(&backend).len(), removed), (2, VERSIONS as u64 + 40 - 2));
    let largest = backend.largest_batch_bytes.load(Ordering::Relaxed);
    assert!(largest < 2 * COMPACTION_STEP_BYTES, "a batch of {largest} bytes");
    // The changes and their times.
    assert!(steps < 2 * VERSIONS / COMPACTION_STEP_RECORDS + 20, "{steps} steps");
}

/// Issue 9: the first error ended all compactions until the next start, and `compact --physical` never returned.
#[tokio::test]
async fn a_removal_that_fails_is_told_and_made_up_for() {
    let backend = Arc::new(Watched::default());
    let (mut applier, mvcc) = open(&backend);
    let compact = |revision| Op::Compaction(CompactionRequest { revision, physical: true });
    apply(&mut applier, (0..9).map(|_| Op::Put(put(b"k".to_vec()))));
    backend.is_unreadable.store(true, Ordering::Relaxed);
    apply(&mut applier, [compact(5)]);
    assert_eq!(mvcc.compaction_removed(5).await, Err(Error::Corrupt));
    backend.is_unreadable.store(false, Ordering::Relaxed);
    apply(&mut applier, [compact(8)]);
    let removed = tokio::time::timeout(COMPACTION_RETRY, mvcc.compaction_removed(8)).await;
    assert_eq!(
        removed.expect("does not wait for the retry"),
        Ok(()),
        "the failure of another one is not told"
    );
    assert_eq!(left(&backend).len(), 3, "8, 9 and 10 can be read");
}
