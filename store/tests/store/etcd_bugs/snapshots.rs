//! A follower that is cut off until the log is purged, and comes back by snapshot, with its clients still there.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use balsa_wire::etcd::etcdserverpb::request_op::Request;
use balsa_wire::etcd::etcdserverpb::{
    CompactionRequest, DefragmentRequest, HashKvRequest, PutRequest, RangeRequest, RequestOp, TxnRequest,
};

use super::watcher::Watcher;
use crate::harness::{Cluster, eventually};

const BOUND: Duration = Duration::from_secs(30);

/// The cluster, its leader, and a follower.
fn start() -> (Cluster, usize, usize) {
    let cluster = Cluster::start_linked(3, |config| config.snapshot_count = 40);
    let leader = cluster.leader();
    (cluster, leader, (leader + 1) % 3)
}

/// Enough that the log is purged beyond a member that is cut off. The last revision.
async fn write_many(cluster: &Cluster, member: usize) -> i64 {
    let mut last = 0;
    for i in 0..300 {
        last = cluster.put(member, &format!("k{}", i % 20), &i.to_string()).await.unwrap();
    }
    last
}

async fn wait_for_snapshots(cluster: &Cluster, member: usize, count: u64) {
    eventually("a snapshot is installed", BOUND, async || cluster.snapshots_received(member).await >= count)
        .await;
}

/// 15271: after a follower installed a snapshot, a watch on it went back in time. 20221: one that waits for a future
/// revision heard of older ones.
#[test]
fn bug_15271_and_20221_watches_through_a_snapshot() {
    let (cluster, leader, behind) = start();
    cluster.block_on(async |cluster| {
        let first = cluster.put(leader, "k", "x").await.unwrap();
        let mut watcher = Watcher::since(cluster, behind, first).await;
        assert_eq!(watcher.revisions_until(first).await, [first]);
        let future = first + 310;
        let mut waiting = Watcher::since(cluster, behind, future).await;

        cluster.link(behind).cut();
        let last = write_many(cluster, leader).await;
        cluster.link(behind).heal();
        wait_for_snapshots(cluster, behind, 1).await;

        let revisions = watcher.revisions_until(last).await;
        assert_eq!(revisions, (first + 1..=last).collect::<Vec<_>>(), "once each, in order");
        let mut last = last;
        while last < future + 2 {
            last = cluster.put(leader, "more", "x").await.unwrap();
        }
        assert_eq!(waiting.revisions_until(last).await, (future..=last).collect::<Vec<_>>());
    });
}

/// 18055: two snapshots in quick succession.
#[test]
fn bug_18055_one_snapshot_after_the_other() {
    let (cluster, leader, behind) = start();
    cluster.block_on(async |cluster| {
        for round in 1..=3 {
            cluster.link(behind).cut();
            let last = write_many(cluster, leader).await;
            cluster.link(behind).heal();
            wait_for_snapshots(cluster, behind, round).await;
            cluster.wait_for_value(behind, "k19", "299", BOUND).await;
            let next = cluster.put(behind, "again", "x").await.unwrap();
            assert_eq!(next, last + 1, "no revision is skipped or given twice");
        }
        let state = cluster.config(behind).data_dir.join("member/state");
        eventually("the former states are gone from the disk", BOUND, async || {
            let entries = std::fs::read_dir(&state).unwrap();
            entries.filter(|entry| entry.as_ref().unwrap().path().is_dir()).count() == 1
        })
        .await;
    });
}

/// What was written while the state was on its way must still be in the log afterwards, or the member is sent one state after the
/// other for as long as clients write. Source: etcd v3.6 `etcdserver/server.go`, `inflightSnapshots`.
#[test]
fn a_state_that_takes_long_to_send_is_sent_once() {
    let (cluster, leader, behind) = start();
    cluster.block_on(async |cluster| {
        cluster.link(behind).cut();
        for i in 0..20 {
            // Does not compress well.
            let value: String = (0..100_000).map(|_| char::from(rand::random_range(b' '..b'~'))).collect();
            cluster.put(leader, &format!("big{i}"), &value).await.unwrap();
        }
        write_many(cluster, leader).await;
        cluster.link(behind).set_bytes_per_second(1_000_000);
        cluster.link(behind).heal();
        eventually("the follower has taken over the state that it is sent", BOUND, async || {
            write_many(cluster, leader).await;
            cluster.snapshots_received(behind).await > 0
        })
        .await;
        let last = write_many(cluster, leader).await;
        eventually("the follower has what was written", BOUND, async || {
            let request = HashKvRequest { revision: last };
            cluster.maintenance(behind).hash_kv(request).await.is_ok()
        })
        .await;
        assert_eq!(cluster.snapshots_received(behind).await, 1);
    });
}

/// 18667: a transaction with a range at a compacted revision ended differently on members whose compaction had come
/// differently far. Everything that is stored must be the same on all of them.
#[test]
fn bug_18667_apply_does_not_look_at_local_progress() {
    let (mut cluster, leader, behind) = start();
    let last = cluster.block_on(async |cluster| {
        let last = write_many(cluster, leader).await;
        cluster.kv(leader).compact(CompactionRequest { revision: last - 5, physical: false }).await.unwrap();
        let op = |request| RequestOp { request: Some(request) };
        let range = RangeRequest { key: "k1".into(), revision: last - 50, ..Default::default() };
        let put = PutRequest { key: "half".into(), value: "x".into(), ..Default::default() };
        let success = vec![op(Request::RequestPut(put)), op(Request::RequestRange(range))];
        let refused = cluster.kv(leader).txn(TxnRequest { success, ..Default::default() }).await.unwrap_err();
        assert_eq!(refused.message(), "etcdserver: mvcc: required revision has been compacted");
        cluster.put(leader, "end", "x").await.unwrap()
    });
    cluster.kill_and_restart(behind);
    cluster.block_on(async |cluster| {
        for member in 0..3 {
            cluster.wait_for_value(member, "end", "x", BOUND).await;
            assert_eq!(cluster.get(member, "half", true).await.unwrap(), None, "all or nothing");
        }
        assert_eq!(cluster.put(behind, "end", "y").await.unwrap(), last + 1);
    });
}

/// 15271 once more, for a client that does not read: what it is owed when the state is replaced under it comes in order, or
/// it is told that it is gone.
#[test]
fn bug_15271_a_watch_that_had_fallen_behind() {
    let (cluster, leader, behind) = start();
    cluster.block_on(async |cluster| {
        let mut slow = Watcher::since(cluster, behind, 2).await;
        // Nobody reads; more than the connection and every queue between can hold.
        let big = "x".repeat(200_000);
        let mut seen = 1;
        for i in 0..300 {
            seen = cluster.put(leader, &format!("big{}", i % 5), &big).await.unwrap();
        }
        cluster.wait_for_value(behind, "big4", &big, BOUND).await;
        cluster.link(behind).cut();
        let last = write_many(cluster, leader).await;
        let compaction = CompactionRequest { revision: seen + 100, physical: true };
        cluster.kv(leader).compact(compaction).await.unwrap();
        cluster.link(behind).heal();
        wait_for_snapshots(cluster, behind, 1).await;
        let missed = slow.first_missed(last, seen + 100).await;
        assert!(missed.is_none_or(|at| at < seen + 100), "canceled although it had everything");
    });
}

/// 20650: a snapshot that was installed during a defragmentation, or a compaction, damaged the database.
#[test]
fn bug_20650_a_snapshot_comes_while_the_member_defragments() {
    let (cluster, leader, behind) = start();
    cluster.block_on(async |cluster| {
        for round in 1..=2 {
            cluster.link(behind).cut();
            let last = write_many(cluster, leader).await;
            let compaction = CompactionRequest { revision: last - 10, physical: false };
            cluster.kv(leader).compact(compaction).await.unwrap();
            let installed = AtomicBool::new(false);
            let defragment = async {
                while !installed.load(Ordering::Relaxed) {
                    cluster.maintenance(behind).defragment(DefragmentRequest {}).await.unwrap();
                }
            };
            let install = async {
                cluster.link(behind).heal();
                wait_for_snapshots(cluster, behind, round).await;
                installed.store(true, Ordering::Relaxed);
            };
            tokio::join!(defragment, install);
            cluster.wait_for_value(behind, "k19", "299", BOUND).await;
            let mut hashes = Vec::new();
            for member in [leader, behind] {
                let request = HashKvRequest { revision: last };
                let answer = cluster.maintenance(member).hash_kv(request).await.unwrap().into_inner();
                hashes.push((answer.hash, answer.compact_revision));
            }
            assert_eq!(hashes[0], hashes[1], "round {round}");
        }
    });
}
