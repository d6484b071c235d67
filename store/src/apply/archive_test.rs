//! Compares the archive with what the store served at each revision, across compactions, restarts, snapshots and trimming.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use balsa_wire::archive::envelope::Erase;
use balsa_wire::archive::{
    Change, ChangesRequest, ConfigureRequest, Keep, Origin, Policy, RangeAtRequest, Rule,
};
use balsa_wire::etcd::etcdserverpb::{
    AuthRoleAddRequest, CompactionRequest, DeleteRangeRequest, LeaseGrantRequest, PutRequest, RangeRequest,
};
use balsa_wire::etcd::mvccpb::KeyValue;
use balsa_wire::store::command::Op;
use bytes::Bytes;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::{AppliedPosition, Applier, ApplyOptions};
use crate::archive::{ArchiveError, changes, policy, range_at, timeline};
use crate::auth::Caller;
use crate::backend::{ARCHIVE_START, Backend, Column, MemoryBackend, RocksBackend, View, WriteBatch};
use crate::cluster::level::LEVEL;
use crate::host;
use crate::limits::ARCHIVE_SCAN_RECORDS;
use crate::mvcc::Mvcc;
use crate::protocol::command::Action;
use crate::protocol::{Batch, Command, Digest};
use crate::revision::Revision;
use crate::scrub::digest;

const KEYS: [&str; 4] = ["/k/a", "/k/a\0", "/k/ab", "/k/b"];

struct Member {
    applier: Applier,
    mvcc: Mvcc,
    unix_ms: i64,
    log: Vec<(AppliedPosition, Batch)>,
}

impl Member {
    fn open(backend: Arc<dyn Backend>) -> Self {
        let (applier, mvcc, ..) = Applier::open(backend, ApplyOptions::default()).unwrap();
        Self { applier, mvcc, unix_ms: 1_000_000, log: Vec::new() }
    }

    fn keeping(keep: Keep) -> Self {
        let mut member = Self::open(Arc::new(MemoryBackend::new()));
        member.keep("/k/", keep);
        member
    }

    fn apply(&mut self, op: Op) {
        self.submit(Command::of_op(Caller::Nobody, op));
    }

    fn act(&mut self, action: Action) {
        self.submit(Command::of_action(Caller::Server, action));
    }

    fn digest(&self) -> Digest {
        self.read(|view| digest::of(view, &self.mvcc.version(), &mut || ControlFlow::Continue(()))).unwrap()
    }

    fn submit(&mut self, mut command: Command) {
        self.unix_ms += 1000;
        let position =
            AppliedPosition { log_index: self.log.len() as u64 + 1, log_id: "id".into(), membership: None };
        command.base.unix_ms = self.unix_ms;
        self.log.push((position, Batch { level: Some(LEVEL), ..Batch::of(vec![command]) }));
        self.applier.apply_entries(&self.log[self.log.len() - 1..]).unwrap().remove(0).remove(0).unwrap();
    }

    fn put(&mut self, key: &'static str, value: impl Into<Bytes>) {
        let put = Op::Put(PutRequest { key: key.into(), value: value.into(), ..Default::default() });
        let user = format!("user-{}", self.mvcc.revision() + 1);
        self.submit(attributed(put, Origin { user, cause: 3, ..Default::default() }));
    }

    fn configure(&mut self, request: ConfigureRequest) {
        self.act(Action::Configure(request));
    }

    fn keep(&mut self, prefix: &'static str, keep: Keep) {
        let rules = vec![Rule { prefix: prefix.into(), keep: keep.into(), since: None }];
        self.configure(ConfigureRequest { rules, ..Default::default() });
    }

    fn read<T>(&self, read: impl Fn(&dyn View) -> T) -> T {
        self.mvcc.version().backend.read(|view| Ok(read(view))).unwrap()
    }

    fn policy(&self) -> Policy {
        self.read(policy::load).unwrap()
    }

    fn trim(&mut self) {
        if let Some(horizon) =
            self.read(|view| timeline::due_horizon(view, self.mvcc.revision(), self.unix_ms)).unwrap()
        {
            self.act(Action::Trim(horizon));
        }
        while timeline::sweep(&*self.mvcc.version().backend, Revision::new(0, 0)).unwrap().is_some() {}
    }

    fn list(&self) -> Vec<KeyValue> {
        self.mvcc
            .range(&RangeRequest { key: "/k/".into(), range_end: "/k0".into(), ..Default::default() })
            .unwrap()
            .kvs
    }

    fn list_at(&self, revision: i64) -> Result<Vec<KeyValue>, ArchiveError> {
        let mut request = RangeAtRequest { key: "/k/".into(), range_end: "/k0".into(), revision, limit: 2 };
        let (version, mut kvs) = (self.mvcc.version(), Vec::new());
        while !request.key.is_empty() {
            let page = self.read(|view| range_at::read(view, &version, &request))?;
            kvs.extend(page.kvs);
            request.key = page.next_key;
        }
        Ok(kvs)
    }

    fn changes(&self, key: &'static str) -> Vec<Change> {
        let mut request =
            ChangesRequest { key: key.into(), limit: 7, with_values: true, ..Default::default() };
        let mut all = Vec::new();
        loop {
            let page = self.read(|view| changes::read(view, &request)).unwrap();
            all.extend(page.changes);
            request.from = page.next;
            if page.next.is_none() {
                return all;
            }
        }
    }

    fn records(&self) -> Vec<String> {
        self.read(|view| {
            let (mut cursor, mut all) = (view.cursor(Column::Meta, ARCHIVE_START, &[]), Vec::new());
            cursor.seek(ARCHIVE_START).unwrap();
            while let Some((key, value)) = cursor.item() {
                all.push([key, value].concat().escape_ascii().to_string());
                cursor.next().unwrap();
            }
            all
        })
    }

    fn restart(&mut self) {
        let Self { applier, mvcc, .. } = Self::open(self.mvcc.version().backend.clone());
        (self.applier, self.mvcc) = (applier, mvcc);
    }

    fn step(&mut self, choice: u8, key: &'static str, served: &mut Served, folder: &std::path::Path) {
        let revision = self.mvcc.revision();
        let delete = |end: &'static str| {
            Op::DeleteRange(DeleteRangeRequest { key: key.into(), range_end: end.into(), prev_kv: false })
        };
        match choice {
            0 => self.apply(delete("")),
            1 => self.apply(delete("/k0")),
            2 | 3 if revision > self.mvcc.compact_revision() => {
                self.apply(Op::Compaction(CompactionRequest { revision, physical: true }));
                host::block_on(self.mvcc.compaction_removed(revision)).unwrap();
            }
            4 => self.restart(),
            5 => {
                let snapshot = tempfile::tempdir_in(folder).unwrap();
                self.applier.checkpoint(&snapshot.path().join("state")).unwrap();
                self.applier.install(&snapshot.path().join("state")).unwrap();
            }
            6 => self.trim(),
            7 => {
                let positions = self.read(|view| changes::oldest(view, key.as_bytes(), 0, revision)).unwrap();
                self.act(Action::Erase(Erase { key: key.into(), positions }));
                let live = self.list();
                served.values_mut().for_each(|list| list.retain(|kv| kv.key != key || live.contains(kv)));
            }
            8 => self.unix_ms -= 5000,
            9 => self.put("/other", "x"),
            10 => self.put(key, ""),
            11 => self.put(key, [&zstd_safe::MAGIC_DICTIONARY.to_le_bytes()[..], &[1; 40]].concat()),
            _ => self
                .put(key, format!("a value that is mostly the same, at {revision}, and goes on for a while")),
        }
        served.insert(self.mvcc.revision(), self.list());
    }
}

fn attributed(op: Op, origin: Origin) -> Command {
    Command { origin: Some(origin), ..Command::of_op(Caller::Nobody, op) }
}

type Served = BTreeMap<i64, Vec<KeyValue>>;

fn check(member: &Member, served: &Served) {
    let horizon = policy::horizon(&member.policy()).revision;
    for (&revision, list) in served {
        match member.list_at(revision) {
            Ok(past) => assert_eq!(&past, list, "at {revision}"),
            Err(error) => assert!(revision < horizon && matches!(error, ArchiveError::TooOld(_)), "{error}"),
        }
    }
    let by_key = KEYS.map(|key| member.changes(key)).concat();
    assert_eq!(by_key.len(), member.changes("").len());
    for change in by_key {
        let revision = change.position.unwrap().revision;
        let at = |revision: i64| served[&revision].iter().find(|kv| kv.key == change.key).cloned();
        assert_eq!((&change.before, &change.after), (&at(revision - 1), &at(revision)));
        assert!(change.after.is_none() || change.origin.unwrap().user == format!("user-{revision}"));
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, rng_seed: RngSeed::Fixed(30), ..ProptestConfig::default() })]

    #[test]
    fn the_past_is_what_was_served_and_members_agree(
        steps in prop::collection::vec((0u8..40, prop::sample::select(&KEYS[..])), 0..150),
        max_bytes in 1u64..12_000,
        on_disk in prop::bool::weighted(0.2),
    ) {
        let folder = tempfile::tempdir().unwrap();
        let mut member = Member::open(match on_disk {
            true => Arc::new(RocksBackend::open(&folder.path().join("state"), None).unwrap()),
            false => Arc::new(MemoryBackend::new()),
        });
        member.put(KEYS[0], "from before the archive");
        member.keep("/k/", Keep::Versions);
        member.configure(ConfigureRequest { max_bytes, ..Default::default() });
        let mut served = Served::from([(member.mvcc.revision(), member.list())]);
        for (choice, key) in steps {
            member.step(choice, key, &mut served, folder.path());
        }
        check(&member, &served);
        member.trim();
        prop_assert!(member.read(|view| timeline::bytes(view, &member.policy())).unwrap() <= max_bytes);

        // This member applies the whole log in one batch, and never restarts or sweeps.
        let mut other = Member::open(Arc::new(MemoryBackend::new()));
        other.applier.apply_entries(&member.log).unwrap();
        check(&other, &served);
        prop_assert_eq!(other.changes(""), member.changes(""));
        prop_assert_eq!(other.digest(), member.digest());
        prop_assert_eq!(other.mvcc.checksums().newest(), member.mvcc.checksums().newest());
    }
}

/// Members of different releases compare these numbers, so other ones need a new cluster version.
#[test]
fn the_checksum_and_the_digest_of_cluster_version_3_stay_the_same() {
    let mut member = Member::keeping(Keep::Versions);
    member.apply(Op::LeaseGrant(LeaseGrantRequest { ttl: 60, id: 7 }));
    member.apply(Op::RoleAdd(AuthRoleAddRequest { name: "reader".into() }));
    for (key, value) in [(KEYS[0], "one"), (KEYS[0], "two"), (KEYS[1], "three")] {
        member.put(key, value);
    }
    member.apply(Op::Compaction(CompactionRequest { revision: 3, physical: false }));
    member.apply(Op::DeleteRange(DeleteRangeRequest { key: KEYS[1].into(), ..Default::default() }));
    let Digest { keys, leases, users, archive } = member.digest();
    assert_eq!(
        [member.mvcc.checksums().newest().1, keys, leases, users, archive],
        [517052086, 3441073270, 3722507099, 3578419860, 1974058650]
    );
}

#[test]
fn changes_of_one_action_are_skipped_in_bounded_pages() {
    let mut member = Member::keeping(Keep::Versions);
    for (value, reports) in [("first", ARCHIVE_SCAN_RECORDS), ("second", 2), ("third", 1)] {
        member.put(KEYS[0], value);
        let put = Op::Put(PutRequest { key: KEYS[0].into(), value: "progress".into(), ..Default::default() });
        let report = attributed(put, Origin { action: "status".into(), ..Default::default() });
        (0..reports).for_each(|_| member.submit(report.clone()));
    }
    let page = |key: &'static str, from| {
        let request = ChangesRequest {
            key: key.into(),
            from,
            with_values: true,
            except_action: "status".into(),
            ..Default::default()
        };
        member.read(|view| changes::read(view, &request)).unwrap()
    };
    let values = |changes: Vec<Change>| {
        Vec::from_iter(
            changes.into_iter().flat_map(|change| [change.after, change.before]).flatten().map(|kv| kv.value),
        )
    };
    let newest = page(KEYS[0], None);
    assert_eq!(values(newest.changes), ["third", "progress", "second", "progress"]);
    assert_eq!(values(page(KEYS[0], newest.next).changes), ["first"]);
    assert_eq!(page("", None).changes.len(), 2);
}

#[test]
fn a_long_chain_of_differences_is_restored() {
    let (mut member, mut served) = (Member::keeping(Keep::Versions), Served::from([(1, Vec::new())]));
    for number in 0..100 {
        member.put(KEYS[0], format!("the value with the number {number}"));
        served.insert(member.mvcc.revision(), member.list());
    }
    check(&member, &served);
}

#[test]
fn times_resolve_to_revisions_and_old_changes_leave_the_disk() {
    let mut member = Member::keeping(Keep::Versions);
    let start = member.unix_ms;
    KEYS.into_iter().for_each(|key| member.put(key, "v"));
    let at =
        |after: i64| member.read(|view| timeline::revision_at(view, &member.policy(), 5, start + after).ok());
    assert_eq!([-1, 0, 999, 1000, 2500, 9000].map(at), [None, Some(1), Some(1), Some(2), Some(3), Some(5)]);
    let causes: Vec<_> = member.changes("").into_iter().map(|change| change.origin.unwrap().cause).collect();
    assert_eq!(causes, [3, 3, 0, 0], "a cause is older than its effect");

    member.configure(ConfigureRequest { max_age_seconds: 2, ..Default::default() });
    member.trim();
    assert_eq!((member.changes("").len(), member.records().len()), (1, 3));
}

#[test]
fn a_rule_for_origins_stores_no_value_and_a_new_rule_has_no_past() {
    let mut member = Member::keeping(Keep::Versions);
    member.keep("/k/b", Keep::Origins);
    ["hunter2", "other"].into_iter().for_each(|value| member.put("/k/b", value));
    assert_eq!(member.changes("/k/b").len(), 2);
    assert!(!member.records().concat().contains("hunter2"));
    assert!(matches!(member.list_at(2), Err(ArchiveError::NotKept)));

    member.keep("/k/b", Keep::Versions);
    assert!(matches!(member.list_at(2), Err(ArchiveError::TooOld(3))));
    let before = member.list();
    member.put("/k/b", "third");
    member.keep("/k/b", Keep::Versions);
    assert_eq!(member.list_at(3).unwrap(), before);
}

#[test]
fn the_archive_does_not_count_against_the_quota() {
    let folder = tempfile::tempdir().unwrap();
    let mut member = Member::open(Arc::new(RocksBackend::open(folder.path(), None).unwrap()));
    member.keep("/k/", Keep::Versions);
    for _ in 0..100 {
        member.put(KEYS[0], rand::random_iter().take(20_000).collect::<Vec<u8>>());
    }
    member.step(2, KEYS[0], &mut Served::new(), folder.path());
    member.mvcc.version().backend.defragment().unwrap();
    assert!(member.read(|view| timeline::bytes(view, &member.policy())).unwrap() > 1_900_000);
    assert!(member.mvcc.db_size() < 100_000, "{}", member.mvcc.db_size());
}

#[test]
fn records_ahead_of_their_batch_do_not_count_and_a_start_removes_them() {
    let [mut finished, crashed] = [(); 2].map(|()| {
        let mut member = Member::keeping(Keep::Versions);
        member.put("/k/a", "one");
        member.put("/k/a", "two");
        member
    });
    finished.put("/k/a", "three");
    let shown = |member: &Member| (member.changes(""), member.changes("/k/a"), member.list_at(2).unwrap());
    let before = shown(&crashed);
    let records = crashed.records();

    let backend = crashed.mvcc.version().backend.clone();
    let ahead = finished.read(|view| {
        let mut batch = WriteBatch::default();
        let mut cursor = view.cursor(Column::Meta, ARCHIVE_START, &[]);
        cursor.seek(ARCHIVE_START).unwrap();
        while let Some((key, value)) = cursor.item() {
            batch.put(Column::Meta, key.to_vec(), value.to_vec());
            cursor.next().unwrap();
        }
        batch
    });
    backend.write(&ahead).unwrap();
    assert_eq!(crashed.records().len(), records.len() + 2);
    assert_eq!(shown(&crashed), before);

    let mut restarted = Member::open(backend);
    assert_eq!(restarted.records(), records);
    restarted.applier.apply_entries(&finished.log[crashed.log.len()..]).unwrap();
    assert_eq!(restarted.records(), finished.records());
}
