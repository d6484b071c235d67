//! Watch streams over the memory backend, in one task with a paused clock.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use balsa_wire::etcd::etcdserverpb as pb;
use balsa_wire::etcd::etcdserverpb::watch_request::RequestUnion;
use balsa_wire::etcd::mvccpb::KeyValue;
use balsa_wire::store::command::Op;

use super::{StreamOptions, WatchHub, WatchStream};
use crate::apply::{Applier, ApplyOptions};
use crate::backend::{Backend, MemoryBackend};
use crate::limits::{
    CATCH_UP_RELEASES, HUB_HISTORY_REVISIONS, MAX_STREAM_ANSWERS, MAX_STREAM_KEY_BYTES,
    MAX_STREAM_PROGRESS_ANSWERS, STREAM_INBOX_EVENTS,
};
use crate::mvcc::codec::Kind;
use crate::mvcc::write::Changed;
use crate::mvcc::{KeyRange, Mvcc};
use crate::revision::Revision;

struct Store {
    applier: Applier,
    mvcc: Mvcc,
    hub: WatchHub,
}

impl Store {
    fn new() -> Self {
        let backend: Arc<dyn Backend> = Arc::new(MemoryBackend::new());
        let (applier, mvcc, hub, _) = Applier::open(backend, ApplyOptions::default()).expect("opens");
        Self { applier, mvcc, hub }
    }

    fn apply(&mut self, op: Op) {
        self.applier.apply_alone(op).expect("succeeds");
    }

    fn put(&mut self, key: &str, value: &str) {
        self.apply(Op::Put(put(key, value)));
    }

    fn delete(&mut self, key: &str) {
        self.apply(Op::DeleteRange(pb::DeleteRangeRequest {
            key: key.to_owned().into(),
            ..Default::default()
        }));
    }

    fn put_together(&mut self, keys: &[&str]) {
        let success = keys
            .iter()
            .map(|key| pb::RequestOp { request: Some(pb::request_op::Request::RequestPut(put(key, "t"))) });
        self.apply(Op::Txn(pb::TxnRequest { success: success.collect(), ..Default::default() }));
    }

    fn compact(&mut self, revision: i64) {
        self.apply(Op::Compaction(pb::CompactionRequest { revision, physical: false }));
    }

    /// A stream with its first watcher.
    fn watch(&self, request: pb::WatchCreateRequest) -> WatchStream {
        let mut stream = self.stream();
        create(&mut stream, request);
        stream
    }

    /// Writes `count` versions of the key.
    fn churn(&mut self, key: &str, count: usize) {
        (0..count).for_each(|at| self.put(key, &at.to_string()));
    }

    fn stream(&self) -> WatchStream {
        self.hub
            .stream(StreamOptions { progress_interval: Duration::from_secs(10), ..StreamOptions::default() })
    }
}

fn put(key: &str, value: &str) -> pb::PutRequest {
    pb::PutRequest { key: key.to_owned().into(), value: value.to_owned().into(), ..Default::default() }
}

fn everything(start_revision: i64) -> pb::WatchCreateRequest {
    pb::WatchCreateRequest { range_end: vec![0].into(), start_revision, ..Default::default() }
}

fn create(stream: &mut WatchStream, request: pb::WatchCreateRequest) {
    stream.handle(pb::WatchRequest { request_union: Some(RequestUnion::CreateRequest(request)) });
}

fn cancel(stream: &mut WatchStream, watch_id: i64) {
    let request = RequestUnion::CancelRequest(pb::WatchCancelRequest { watch_id });
    stream.handle(pb::WatchRequest { request_union: Some(request) });
}

fn request_progress(stream: &mut WatchStream) {
    let request = RequestUnion::ProgressRequest(pb::WatchProgressRequest::default());
    stream.handle(pb::WatchRequest { request_union: Some(request) });
}

/// `id created`, `id canceled …`, `id progress @rev`, or `id rev:+key -key`, the next response in one line.
async fn next(stream: &mut WatchStream) -> String {
    describe(&stream.next().await)
}

/// Asserts the next responses, in the notation of [`next`].
async fn hears(stream: &mut WatchStream, expected: &[&str]) {
    for response in expected {
        assert_eq!(next(stream).await, *response);
    }
}

fn describe(response: &pb::WatchResponse) -> String {
    let (id, revision) = (response.watch_id, response.header.as_ref().expect("a header").revision);
    if response.canceled {
        let created = if response.created { "created " } else { "" };
        return format!(
            "{id} {created}canceled compact={} {}",
            response.compact_revision, response.cancel_reason
        );
    }
    if response.created {
        return format!("{id} created @{revision}");
    }
    if response.events.is_empty() {
        return format!("{id} progress @{revision}");
    }
    let events: Vec<String> = response
        .events
        .iter()
        .map(|event| {
            let kv = event.kv.as_ref().expect("a key");
            let sign = if event.r#type == 0 { '+' } else { '-' };
            let prev = event
                .prev_kv
                .as_ref()
                .map(|prev| format!("(was {})", prev.value.escape_ascii()))
                .unwrap_or_default();
            format!("{}:{sign}{}{prev}", kv.mod_revision, kv.key.escape_ascii())
        })
        .collect();
    format!("{id} {} @{revision}", events.join(" "))
}

/// Whether nothing comes for five seconds of the paused clock.
async fn silent(stream: &mut WatchStream) -> bool {
    tokio::time::timeout(Duration::from_secs(5), stream.next()).await.is_err()
}

#[tokio::test(start_paused = true)]
async fn created_comes_first_and_each_revision_is_whole() {
    let mut store = Store::new();
    let mut stream = store.watch(everything(0));
    store.put_together(&["a", "b"]);
    store.delete("a");
    hears(&mut stream, &["0 created @1", "0 2:+a 2:+b 3:-a @3"]).await;
    assert!(silent(&mut stream).await);
}

#[tokio::test(start_paused = true)]
async fn ids_are_given_or_chosen_and_refusals_say_why() {
    let store = Store::new();
    let mut stream = store.watch(pb::WatchCreateRequest { watch_id: 1, ..everything(0) });
    create(&mut stream, everything(0));
    create(&mut stream, everything(0));
    create(&mut stream, pb::WatchCreateRequest { watch_id: 2, ..everything(0) });
    create(
        &mut stream,
        pb::WatchCreateRequest { key: "b".into(), range_end: "a".into(), ..Default::default() },
    );
    create(&mut stream, everything(-1));
    hears(&mut stream, &["1 created @1", "0 created @1", "2 created @1"]).await;
    let refused = "-1 created canceled compact=0 mvcc:";
    assert_eq!(next(&mut stream).await, format!("{refused} duplicate watch ID provided on the WatchStream"));
    assert_eq!(next(&mut stream).await, format!("{refused} watcher range is empty"));
    assert_eq!(next(&mut stream).await, format!("{refused} required revision has been compacted"));
    cancel(&mut stream, 77);
    cancel(&mut stream, 1);
    assert_eq!(next(&mut stream).await, "1 canceled compact=0 ");
    assert_eq!(stream.watcher_count(), 2);
}

#[tokio::test(start_paused = true)]
async fn filters_and_previous_values() {
    let mut store = Store::new();
    let mut stream = store.watch(pb::WatchCreateRequest { filters: vec![0], ..everything(0) });
    create(&mut stream, pb::WatchCreateRequest { filters: vec![1], prev_kv: true, ..everything(0) });
    hears(&mut stream, &["0 created @1", "1 created @1"]).await;
    store.put("a", "old");
    assert_eq!(next(&mut stream).await, "1 2:+a @2");
    store.put("a", "new");
    assert_eq!(next(&mut stream).await, "1 3:+a(was old) @3");
    store.delete("a");
    assert_eq!(next(&mut stream).await, "0 4:-a @4");
    assert!(silent(&mut stream).await);
}

/// Row 4: a progress notification at R comes after every event at or before R (etcd #15220).
#[tokio::test(start_paused = true)]
async fn progress_never_overtakes_events() {
    let mut store = Store::new();
    let mut stream = store.watch(everything(0));
    store.put("a", "1");
    request_progress(&mut stream);
    store.put("a", "2");
    request_progress(&mut stream);
    hears(&mut stream, &["0 created @1", "0 2:+a @2", "-1 progress @2", "0 3:+a @3", "-1 progress @3"]).await;
}

/// Apply publishes a revision before it notifies the hub. Here the stream has a hub of its own, which is notified by hand.
#[tokio::test(start_paused = true)]
async fn progress_waits_for_a_hub_that_is_behind_a_catch_up() {
    let mut store = Store::new();
    store.put("a", "1");
    let hub = WatchHub::new(store.mvcc.clone());
    store.put("a", "2");
    let mut stream =
        hub.stream(StreamOptions { progress_interval: Duration::from_secs(1), ..Default::default() });
    create(&mut stream, pb::WatchCreateRequest { progress_notify: true, ..everything(2) });
    hears(&mut stream, &["0 created @2", "0 2:+a 3:+a @3"]).await;
    request_progress(&mut stream);
    assert!(silent(&mut stream).await, "neither the request nor a tick may report revision 2");

    let mut notified = std::pin::pin!(next(&mut stream));
    assert_eq!(futures::poll!(&mut notified), std::task::Poll::Pending);
    let (revision, kv) =
        (Revision::new(3, 0), KeyValue { key: "a".into(), mod_revision: 3, ..Default::default() });
    hub.notify(vec![vec![Changed { revision, kind: Kind::Put, kv, replaced: None, replaced_value: None }]]);
    assert_eq!(notified.await, "-1 progress @3");
}

#[tokio::test(start_paused = true)]
async fn progress_does_not_speak_for_a_watcher_that_was_created_after_the_request() {
    let mut store = Store::new();
    store.put("a", "1");
    let mut stream = store.watch(everything(0));
    request_progress(&mut stream);
    create(&mut stream, everything(2));
    hears(&mut stream, &["0 created @2", "1 created @2", "1 2:+a @2", "-1 progress @2"]).await;
}

#[tokio::test(start_paused = true)]
async fn a_stream_that_is_not_read_keeps_a_bounded_number_of_answers() {
    let store = Store::new();
    let mut stream = store.watch(everything(0));
    assert_eq!(next(&mut stream).await, "0 created @1");
    (0..10_000).for_each(|_| request_progress(&mut stream));
    assert_eq!(std::iter::from_fn(|| stream.ready()).count(), MAX_STREAM_PROGRESS_ANSWERS + 1);

    (0..MAX_STREAM_ANSWERS).for_each(|_| create(&mut stream, everything(-1)));
    assert!(!stream.takes_requests());
    assert!(stream.ready().is_some() && stream.takes_requests());
}

#[tokio::test(start_paused = true)]
async fn the_keys_of_a_streams_watchers_are_bounded() {
    const KEY_BYTES: usize = 2 << 20;
    let store = Store::new();
    let mut stream = store.stream();
    let request = pb::WatchCreateRequest { key: vec![b'k'; KEY_BYTES].into(), ..Default::default() };
    for id in 0..MAX_STREAM_KEY_BYTES / KEY_BYTES {
        create(&mut stream, request.clone());
        assert_eq!(next(&mut stream).await, format!("{id} created @1"));
    }
    create(&mut stream, request.clone());
    assert!(next(&mut stream).await.contains("too many watchers"));
    cancel(&mut stream, 0);
    create(&mut stream, request);
    assert_eq!(stream.watcher_count(), MAX_STREAM_KEY_BYTES / KEY_BYTES);
}

#[tokio::test(start_paused = true)]
async fn progress_is_not_answered_while_a_watcher_is_behind_or_not_started() {
    let mut store = Store::new();
    store.churn("a", HUB_HISTORY_REVISIONS + 10);
    let mut stream = store.stream();
    request_progress(&mut stream);
    create(&mut stream, everything(2));
    request_progress(&mut stream);
    assert!(next(&mut stream).await.starts_with("0 created"));
    let mut expected = 2;
    while expected <= store.hub.revision() {
        let response = stream.next().await;
        assert!(!response.events.is_empty(), "progress before {expected}");
        for event in response.events {
            assert_eq!(event.kv.expect("a key").mod_revision, expected);
            expected += 1;
        }
    }
    create(&mut stream, everything(store.hub.revision() + 1));
    request_progress(&mut stream);
    assert!(next(&mut stream).await.starts_with("1 created"));
    assert!(silent(&mut stream).await);
}

#[tokio::test(start_paused = true)]
async fn an_idle_watcher_hears_of_progress_and_a_busy_one_does_not() {
    let mut store = Store::new();
    let mut stream =
        store.watch(pb::WatchCreateRequest { key: "a".into(), progress_notify: true, ..Default::default() });
    assert_eq!(next(&mut stream).await, "0 created @1");
    store.put("b", "1");
    assert_eq!(next(&mut stream).await, "0 progress @2");
    store.put("a", "1");
    assert_eq!(next(&mut stream).await, "0 3:+a @3");
    assert!(silent(&mut stream).await && silent(&mut stream).await, "one interval passes in silence");
    assert_eq!(next(&mut stream).await, "0 progress @3");
}

/// Row 6: a stream that is not read loses no event, or is told that history is gone (etcd #17529).
#[tokio::test(start_paused = true)]
async fn a_stalled_stream_catches_up_without_a_gap() {
    let mut store = Store::new();
    let mut stream = store.watch(everything(0));
    let writes = (STREAM_INBOX_EVENTS + HUB_HISTORY_REVISIONS + 500) as i64;
    store.churn("a", writes as usize);
    assert_eq!(next(&mut stream).await, "0 created @1");
    let mut expected = 2;
    while expected <= writes + 1 {
        for event in stream.next().await.events {
            assert_eq!(event.kv.expect("a key").mod_revision, expected);
            expected += 1;
        }
    }
    store.put("a", "last");
    assert_eq!(next(&mut stream).await, format!("0 {0}:+a @{0}", writes + 2));
}

/// More watchers than one pass releases start all over history, while others are cancelled and writes go on.
#[tokio::test(start_paused = true)]
async fn many_watchers_catch_up_from_their_own_revisions() {
    const KEYS: i64 = 500;
    let (watchers, writes) = (2 * CATCH_UP_RELEASES as i64 + 500, 4 * HUB_HISTORY_REVISIONS as i64);
    let key = |number: i64| (number % KEYS).to_string();
    let mut store = Store::new();
    (2..writes).for_each(|revision| store.put(&key(revision), "old"));
    let mut stream = store.stream();
    // The revision of the next event of each watcher.
    let mut expected = BTreeMap::new();
    let mut receive = async |stream: &mut WatchStream, expected: &mut BTreeMap<i64, i64>| {
        let response = stream.next().await;
        for event in response.events {
            let next = expected.get_mut(&response.watch_id).expect("the watcher is not cancelled");
            assert_eq!(event.kv.expect("a key").mod_revision, *next);
            *next += KEYS;
        }
        if store.hub.revision() < 2 * writes {
            store.put(&key(store.hub.revision() + 1), "new");
        }
    };
    for watch_id in 1..=watchers {
        let start_revision = 2 + watch_id * 7919 % writes;
        let key = key(watch_id).into();
        create(&mut stream, pb::WatchCreateRequest { watch_id, key, start_revision, ..Default::default() });
        expected.insert(watch_id, start_revision + (watch_id - start_revision).rem_euclid(KEYS));
    }
    for turn in 0.. {
        if turn % 50 == 0 && expected.remove(&(turn / 50)).is_some() {
            cancel(&mut stream, turn / 50);
        }
        if expected.values().all(|next| *next > 2 * writes) {
            break;
        }
        let received = tokio::time::timeout(Duration::from_secs(5), receive(&mut stream, &mut expected));
        received.await.expect("events are missing");
    }
    assert!(expected.len() > CATCH_UP_RELEASES);
}

#[tokio::test(start_paused = true)]
async fn a_stalled_stream_is_told_when_history_is_gone() {
    let mut store = Store::new();
    let mut stream = store.watch(everything(0));
    store.churn("a", STREAM_INBOX_EVENTS + HUB_HISTORY_REVISIONS + 500);
    let compacted = store.hub.revision() - 10;
    store.compact(compacted);
    assert_eq!(next(&mut stream).await, "0 created @1");
    let mut last = 1;
    loop {
        let response = stream.next().await;
        if response.canceled {
            assert_eq!(response.compact_revision, compacted);
            break;
        }
        for event in response.events {
            last += 1;
            assert_eq!(event.kv.expect("a key").mod_revision, last);
        }
    }
    assert!(last < compacted);
}

/// What is read from the disk is answered with the revision of the store, as stock does.
#[tokio::test(start_paused = true)]
async fn history_comes_with_the_revision_of_the_store() {
    let mut store = Store::new();
    store.put("a", "1");
    store.churn("b", HUB_HISTORY_REVISIONS + 10);
    let now = store.hub.revision();
    let mut stream =
        store.watch(pb::WatchCreateRequest { key: "a".into(), start_revision: 2, ..Default::default() });
    assert_eq!(next(&mut stream).await, format!("0 created @{now}"));
    assert_eq!(next(&mut stream).await, format!("0 2:+a @{now}"));
    store.put("a", "2");
    assert_eq!(next(&mut stream).await, format!("0 {}:+a @{}", now + 1, now + 1));
}

/// Row 8: a delete at exactly the compact revision is still seen by a watch from there (etcd #18089, #19179).
#[tokio::test(start_paused = true)]
async fn a_delete_at_the_compact_revision_is_seen() {
    let mut store = Store::new();
    store.put("a", "1");
    store.delete("a");
    store.put("b", "1");
    store.compact(3);
    store.hub.mvcc().compaction_removed(3).await.expect("the state can be written");
    // A hub without history, as after a restart.
    store.hub.restored(store.hub.revision());
    let mut stream = store.watch(pb::WatchCreateRequest { prev_kv: true, ..everything(3) });
    hears(&mut stream, &["0 created @4", "0 3:-a 4:+b @4"]).await;
    create(&mut stream, everything(2));
    hears(&mut stream, &["1 created @4", "1 canceled compact=3 "]).await;
}

#[tokio::test(start_paused = true)]
async fn previous_versions_come_from_memory_or_keep_their_order_off_the_async_thread() {
    let mut store = Store::new();
    let mut stream = store.watch(pb::WatchCreateRequest { prev_kv: true, ..everything(0) });
    assert_eq!(next(&mut stream).await, "0 created @1");
    store.put("a", "1");
    store.put("a", "2");
    assert_eq!(stream.ready().as_ref().map(describe).as_deref(), Some("0 2:+a 3:+a(was 1) @3"));

    let uncached = "x".repeat(crate::limits::VALUE_CACHE_LARGEST_BYTES + 1);
    store.put("a", &uncached);
    store.delete("a");
    request_progress(&mut stream);
    assert_eq!(stream.ready(), None, "this thread must not read the disk");
    assert_eq!(next(&mut stream).await, format!("0 4:+a(was 2) 5:-a(was {uncached}) @5"));
    assert_eq!(next(&mut stream).await, "-1 progress @5");
}

/// Rows 5 and 9: replacing the state shows no watcher an old revision (etcd #15271, #20221).
#[tokio::test(start_paused = true)]
async fn a_replaced_state_repeats_nothing() {
    let mut leader = Store::new();
    let mut follower = Store::new();
    for store in [&mut leader, &mut follower] {
        store.put("a", "1");
        store.put("a", "2");
    }
    let mut stream = follower.stream();
    create(&mut stream, everything(0));
    create(&mut stream, everything(6));
    create(&mut stream, everything(2));
    hears(&mut stream, &["0 created @3", "1 created @3", "2 created @3", "2 2:+a 3:+a @3"]).await;
    leader.put("b", "4");
    leader.put("b", "5");
    let dir = tempfile::tempdir().expect("a temporary folder");
    leader.applier.checkpoint(&dir.path().join("checkpoint")).expect("checkpoints");
    follower.applier.install(&dir.path().join("checkpoint")).expect("installs");
    hears(&mut stream, &["0 4:+b 5:+b @5", "2 4:+b 5:+b @5"]).await;
    follower.put("c", "6");
    let mut last = vec![next(&mut stream).await, next(&mut stream).await, next(&mut stream).await];
    last.sort();
    assert_eq!(last, ["0 6:+c @6", "1 6:+c @6", "2 6:+c @6"]);
}

#[test]
fn the_released_catch_up_answers_each_follower() {
    use super::catch_up::{Follower, Outcome, read};
    use super::watcher::{Token, Watcher};

    let mut store = Store::new();
    ["a", "b", "c"].iter().for_each(|key| store.put(key, "v"));
    store.compact(3);
    let follower = |next_revision: i64| {
        let (token, range) = (Token(next_revision.cast_unsigned()), KeyRange::all());
        let watcher = Watcher { token, range, no_put: false, no_delete: false, inbox: Arc::default() };
        Follower { watcher: Arc::new(watcher), next_revision }
    };
    let outcomes = |from: &[i64]| {
        let followers: Vec<_> = from.iter().copied().map(follower).collect();
        let mut caught = read(&store.mvcc, &followers).expect("reads");
        caught.sort_by_key(|caught| caught.watcher.token);
        let told = caught.into_iter().map(|caught| match caught.outcome {
            Outcome::Compacted { compact_revision } => Err(compact_revision),
            Outcome::Events { revision, events, .. } => {
                Ok((events.iter().map(|event| event.revision()).collect::<Vec<_>>(), revision))
            }
        });
        told.collect::<Vec<_>>()
    };
    assert_eq!(outcomes(&[2, 3, 4, 9]), [Err(3), Ok((vec![3, 4], 4)), Ok((vec![4], 4)), Ok((vec![], 8))]);
}
