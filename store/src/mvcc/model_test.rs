//! Random histories against a naive model: every revision's whole map is kept, and every read is a filter over it.

use std::collections::BTreeMap;
use std::sync::Arc;

use balsa_wire::etcd::etcdserverpb as pb;
use balsa_wire::etcd::mvccpb::KeyValue;
use balsa_wire::store::{Command, command::Op};
use bytes::Bytes;
use proptest::prelude::*;

use super::write::Writer;
use super::{KeyRange, Mvcc};
use crate::apply::{Applier, ApplyOptions};
use crate::backend::{Backend, MemoryBackend};
use crate::error::Error;

#[derive(Debug, Clone)]
enum Step {
    Put(u8, u8),
    Delete(u8, u8),
    /// Puts of different keys and a read of the past, in one transaction.
    Txn(u8, u8),
    /// Some revisions back from now.
    Compact(u8),
    Reopen,
}

#[derive(Debug, Clone, PartialEq)]
struct Row {
    create: i64,
    modified: i64,
    version: i64,
    value: Vec<u8>,
}

fn row(kv: &KeyValue) -> Row {
    Row {
        create: kv.create_revision,
        modified: kv.mod_revision,
        version: kv.version,
        value: kv.value.to_vec(),
    }
}

type Rows = BTreeMap<Vec<u8>, Row>;

struct Model {
    history: BTreeMap<i64, Rows>,
    compacted: i64,
}

impl Model {
    fn now(&self) -> (i64, &Rows) {
        let (revision, rows) = self.history.last_key_value().expect("starts with one");
        (*revision, rows)
    }

    fn change(&mut self, change: impl FnOnce(i64, &mut Rows)) {
        let (revision, rows) = self.now();
        let (next, mut rows) = (revision + 1, rows.clone());
        let before = rows.clone();
        change(next, &mut rows);
        if rows != before {
            self.history.insert(next, rows);
        }
    }
}

fn put(rows: &mut Rows, revision: i64, key: u8, value: u8) {
    let old = rows.get(&vec![key]);
    let (create, version) = old.map_or((revision, 1), |old| (old.create, old.version + 1));
    rows.insert(vec![key], Row { create, modified: revision, version, value: vec![value] });
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        6 => (0u8..12, any::<u8>()).prop_map(|(key, value)| Step::Put(key + 1, value)),
        3 => (0u8..12, 0u8..13).prop_map(|(start, end)| Step::Delete(start + 1, end + 1)),
        2 => (0u8..11, any::<u8>()).prop_map(|(key, value)| Step::Txn(key + 1, value)),
        1 => (0u8..10).prop_map(Step::Compact),
        1 => Just(Step::Reopen),
    ]
}

fn single(key: u8) -> Bytes {
    Bytes::copy_from_slice(&[key])
}

fn put_request(key: u8, value: u8) -> pb::PutRequest {
    pb::PutRequest { key: single(key), value: single(value), ..pb::PutRequest::default() }
}

fn op(step: &Step, now: i64) -> Option<Op> {
    Some(match step {
        Step::Put(key, value) => Op::Put(put_request(*key, *value)),
        Step::Delete(start, end) => Op::DeleteRange(pb::DeleteRangeRequest {
            key: single(*start),
            range_end: single(*end),
            prev_kv: false,
        }),
        Step::Txn(key, value) => {
            let puts =
                [*key, *key + 1].map(|key| pb::request_op::Request::RequestPut(put_request(key, *value)));
            let success = puts.map(|put| pb::RequestOp { request: Some(put) }).to_vec();
            Op::Txn(pb::TxnRequest { success, ..pb::TxnRequest::default() })
        }
        Step::Compact(back) => {
            Op::Compaction(pb::CompactionRequest { revision: now - i64::from(*back), physical: false })
        }
        Step::Reopen => return None,
    })
}

fn imitate(model: &mut Model, step: &Step) {
    match step {
        Step::Put(key, value) => model.change(|revision, rows| put(rows, revision, *key, *value)),
        Step::Delete(start, end) => {
            let range = KeyRange::new(&[*start], &[*end]);
            model.change(|_, rows| rows.retain(|key, _| !range.contains(key)));
        }
        Step::Txn(key, value) => model.change(|revision, rows| {
            put(rows, revision, *key, *value);
            put(rows, revision, *key + 1, *value);
        }),
        Step::Compact(back) => {
            let target = model.now().0 - i64::from(*back);
            model.compacted = model.compacted.max(target);
        }
        Step::Reopen => {}
    }
}

/// A range that ends where it starts stands for the single key.
fn compare(
    read: impl Fn(&pb::RangeRequest) -> Result<pb::RangeResponse, Error>,
    model: &Model,
    range: (u8, u8),
    limit: i64,
) {
    let end = if range.0 == range.1 { Bytes::new() } else { single(range.1) };
    let keys = KeyRange::new(&[range.0], &end);
    for (revision, rows) in &model.history {
        let request = pb::RangeRequest {
            key: single(range.0),
            range_end: end.clone(),
            revision: *revision,
            limit,
            ..pb::RangeRequest::default()
        };
        let answer = read(&request);
        if *revision < model.compacted {
            assert_eq!(answer, Err(Error::Compacted), "at {revision}");
            continue;
        }
        let answer = answer.expect("readable");
        let want: Vec<_> = rows.iter().filter(|(key, _)| keys.contains(key)).collect();
        let cut = if limit > 0 { want.len().min(limit as usize) } else { want.len() };
        assert_eq!(answer.count, want.len() as i64, "count at {revision}");
        assert_eq!(answer.more, cut < want.len(), "more at {revision}");
        let found: Vec<_> = answer.kvs.iter().map(|kv| (kv.key.to_vec(), row(kv))).collect();
        let want: Vec<(Vec<u8>, Row)> =
            want[..cut].iter().map(|(key, row)| ((*key).clone(), (*row).clone())).collect();
        assert_eq!(found, want, "rows at {revision}");
    }
}

fn open(backend: &Arc<dyn Backend>) -> (Applier, Mvcc) {
    let (applier, mvcc, _, _) = Applier::open(backend.clone(), ApplyOptions::default()).expect("opens");
    (applier, mvcc)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]
    #[test]
    fn reads_at_every_revision_match_the_model(
        steps in proptest::collection::vec(step(), 1..60),
        range in (1u8..13, 1u8..14), limit in 0i64..4, batch in 1usize..5,
    ) {
        let backend: Arc<dyn Backend> = Arc::new(MemoryBackend::new());
        let (mut applier, mut mvcc) = open(&backend);
        let mut model = Model { history: BTreeMap::from([(1, Rows::new())]), compacted: -1 };
        for chunk in steps.chunks(batch) {
            let mut commands = Vec::new();
            for step in chunk {
                let op = op(step, model.now().0);
                imitate(&mut model, step);
                commands.push(Command { op, ..Command::default() });
            }
            applier.apply_next(commands);
            if chunk.iter().any(|step| matches!(step, Step::Reopen)) {
                drop(applier);
                (applier, mvcc) = open(&backend);
            }
            assert_eq!(mvcc.revision(), model.now().0);
            compare(|request| mvcc.range(request), &model, range, limit);
        }
    }

    #[test]
    fn the_writer_reads_its_pending_records_at_every_revision(
        steps in proptest::collection::vec(step(), 1..80),
        range in (1u8..13, 1u8..14), limit in 0i64..4, committed in 0usize..40,
    ) {
        let backend: Arc<dyn Backend> = Arc::new(MemoryBackend::new());
        let mut writer = Writer::new(super::load::load(&backend).expect("loads").version, None);
        let mut model = Model { history: BTreeMap::from([(1, Rows::new())]), compacted: -1 };
        for (number, step) in steps.iter().enumerate() {
            match *step {
                Step::Put(key, value) => writer.put(&[key], &[value], 0),
                Step::Txn(key, value) => (key..=key + 1).for_each(|key| writer.put(&[key], &[value], 0)),
                Step::Delete(start, end) => drop(writer.delete_range(&KeyRange::new(&[start], &[end]))),
                Step::Compact(_) | Step::Reopen => continue,
            }
            writer.finish(0);
            imitate(&mut model, step);
            if number < committed {
                writer.commit(|_| {}).expect("commits");
            }
        }
        compare(|request| Ok(writer.reader().range(request).expect("reads")), &model, range, limit);
    }
}
