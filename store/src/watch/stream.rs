//! The state machine of one client stream: requests in, responses out.
//!
//! One task drives it: [`WatchStream::handle`] for each request, [`WatchStream::next`] for the next response (safe to
//! cancel). Back-pressure is simply not calling `next`: the inbox fills, the watchers fall behind, the hub goes on.

mod behind;
mod outgoing;
mod progress;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use balsa_wire::etcd::etcdserverpb::watch_create_request::FilterType;
use balsa_wire::etcd::etcdserverpb::watch_request::RequestUnion;
use balsa_wire::etcd::etcdserverpb::{WatchCreateRequest, WatchRequest, WatchResponse};
use rand::RngExt;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use self::behind::Behind;
use self::outgoing::Ready;
use super::backlog::Follower;
use super::catch_up::Pass;
use super::counts::Listed;
use super::hub::{Joined, WatchHub};
use super::inbox::Inbox;
use super::watcher::{Token, Watcher};
use crate::host;
use crate::limits::{
    MAX_STREAM_ANSWERS, MAX_STREAM_KEY_BYTES, MAX_STREAM_WATCHERS, PROGRESS_NOTIFY_INTERVAL,
    PROGRESS_NOTIFY_JITTER_PERCENT,
};
use crate::mvcc::KeyRange;
use crate::mvcc::range::header;

/// In answers that belong to no watcher.
pub const NO_WATCH_ID: i64 = -1;

const DUPLICATE_ID: &str = "mvcc: duplicate watch ID provided on the WatchStream";
const EMPTY_RANGE: &str = "mvcc: watcher range is empty";
const NEGATIVE_START: &str = "mvcc: required revision has been compacted";
const STREAM_FULL: &str = "mvcc: too many watchers on the WatchStream: cancel some, or open another stream";

#[derive(Debug, Clone, Copy)]
pub struct StreamOptions {
    /// Between two progress notifications of an idle watcher, before jitter.
    pub progress_interval: Duration,
    /// Responses of watchers with `fragment` stay below this: the request limit and the gRPC overhead.
    pub fragment_bytes: usize,
}

impl Default for StreamOptions {
    fn default() -> Self {
        Self { progress_interval: PROGRESS_NOTIFY_INTERVAL, fragment_bytes: (1536 + 512) << 10 }
    }
}

#[derive(Debug)]
pub struct WatchStream {
    hub: WatchHub,
    /// Names the stream itself to the hub.
    token: Token,
    options: StreamOptions,
    inbox: Arc<Inbox>,
    counts: Listed,
    watchers: BTreeMap<Token, Entry>,
    /// The start revision of each watcher, in order.
    starts: BTreeSet<(i64, Token)>,
    /// The length of all watchers' keys and range ends.
    key_bytes: usize,
    behind: Behind,
    /// The newest revision that a catch-up has read. No progress notification may be lower.
    read_revision: i64,
    /// A progress request waits for its place in the inbox.
    is_progress_deferred: bool,
    /// The number of watchers with `progress_notify`.
    notified: usize,
    ids: BTreeMap<i64, Token>,
    next_id: i64,
    ready: VecDeque<Ready>,
    /// The number of responses without events in `ready`.
    answers: usize,
    outbox: VecDeque<WatchResponse>,
    /// Responses that wait for previous versions from disk.
    rendering: Option<JoinHandle<Vec<WatchResponse>>>,
    next_tick: Instant,
    tick_interval: Duration,
}

#[derive(Debug)]
struct Entry {
    id: i64,
    watcher: Arc<Watcher>,
    /// As the client asked: 0 for "from now on".
    start_revision: i64,
    key_bytes: usize,
    prev_kv: bool,
    fragment: bool,
    progress_notify: bool,
    /// Nothing was sent since the last tick.
    quiet: bool,
}

impl WatchStream {
    pub(crate) fn new(hub: WatchHub, options: StreamOptions) -> Self {
        let jitter = options.progress_interval.as_millis() as u64 * PROGRESS_NOTIFY_JITTER_PERCENT / 100;
        let tick_interval =
            options.progress_interval + Duration::from_millis(host::chance().random_range(0..=jitter));
        let inbox = Arc::new(Inbox::default());
        Self {
            counts: hub.counts().list(&inbox),
            token: hub.new_token(),
            hub,
            options,
            inbox,
            watchers: BTreeMap::new(),
            starts: BTreeSet::new(),
            key_bytes: 0,
            behind: Behind::default(),
            read_revision: 0,
            is_progress_deferred: false,
            notified: 0,
            ids: BTreeMap::new(),
            next_id: 0,
            ready: VecDeque::new(),
            answers: 0,
            outbox: VecDeque::new(),
            rendering: None,
            next_tick: Instant::now() + tick_interval,
            tick_interval,
        }
    }

    pub fn watcher_count(&self) -> usize {
        self.watchers.len()
    }

    /// False while too many answers are unsent. [`Self::next`] then has a response, or will have one soon.
    pub(crate) fn takes_requests(&self) -> bool {
        self.answers < MAX_STREAM_ANSWERS
    }

    pub fn handle(&mut self, request: WatchRequest) {
        match request.request_union {
            Some(RequestUnion::CreateRequest(request)) => self.create(request),
            Some(RequestUnion::CancelRequest(request)) => self.cancel(request.watch_id),
            Some(RequestUnion::ProgressRequest(_)) => self.request_progress(),
            None => {}
        }
    }

    /// The next response; the header carries the revision only. Waits for as long as there is none.
    pub async fn next(&mut self) -> WatchResponse {
        loop {
            if let Some(response) = self.ready() {
                return response;
            }
            // While responses wait, another pass would only pile up more of them.
            if self.rendering.is_none() {
                self.behind.start(self.hub.mvcc());
            }
            tokio::select! {
                biased;
                rendered = finished(&mut self.rendering) => self.outbox.extend(rendered),
                () = self.inbox.filled() => {}
                pass = self.behind.passed() => match pass {
                    Ok(pass) => self.caught_up(pass),
                    Err(tokens) => self.end_unreadable(tokens),
                },
                () = tokio::time::sleep_until(self.next_tick), if self.notified > 0 => self.tick(),
            }
        }
    }

    fn create(&mut self, request: WatchCreateRequest) {
        let revision = self.hub.revision();
        let range = watched_range(&request.key, &request.range_end);
        if let Some(reason) = self.refusal(request.watch_id, &range, request.start_revision) {
            return self.refuse(reason);
        }
        let key_bytes = request.key.len() + request.range_end.len();
        if self.watchers.len() >= MAX_STREAM_WATCHERS || self.key_bytes + key_bytes > MAX_STREAM_KEY_BYTES {
            return self.refuse(STREAM_FULL);
        }
        // Waiting progress notifications would follow `created`, and so speak for the new watcher before it has its history.
        self.is_progress_deferred |= self.inbox.withdraw_stream_progress();
        let id = if request.watch_id == 0 { self.free_id() } else { request.watch_id };
        let created = WatchResponse { created: true, ..response(revision, id) };
        self.answer(created);
        let token = self.hub.new_token();
        let watcher = Arc::new(Watcher {
            token,
            range,
            no_put: request.filters.contains(&(FilterType::Noput as i32)),
            no_delete: request.filters.contains(&(FilterType::Nodelete as i32)),
            inbox: self.inbox.clone(),
        });
        let entry = Entry {
            id,
            watcher,
            start_revision: request.start_revision,
            key_bytes,
            prev_kv: request.prev_kv,
            fragment: request.fragment,
            progress_notify: request.progress_notify,
            quiet: true,
        };
        self.notified += usize::from(entry.progress_notify);
        self.key_bytes += key_bytes;
        self.starts.insert((entry.start_revision, token));
        self.ids.insert(id, token);
        self.watchers.insert(token, entry);
        self.counts.watchers.fetch_add(1, Ordering::Relaxed);
        self.join(token, if request.start_revision == 0 { revision + 1 } else { request.start_revision });
    }

    /// Answers a request for a watcher with the reason why there is none.
    pub fn refuse(&mut self, reason: &str) {
        let revision = self.hub.revision();
        let mut refused = WatchResponse { created: true, canceled: true, ..response(revision, NO_WATCH_ID) };
        refused.cancel_reason = reason.into();
        self.answer(refused);
    }

    fn refusal(&self, id: i64, range: &KeyRange, start_revision: i64) -> Option<&'static str> {
        if range.is_empty() {
            return Some(EMPTY_RANGE);
        }
        if start_revision < 0 {
            return Some(NEGATIVE_START);
        }
        (id != 0 && self.ids.contains_key(&id)).then_some(DUPLICATE_ID)
    }

    fn free_id(&mut self) -> i64 {
        while self.ids.contains_key(&self.next_id) {
            self.next_id += 1;
        }
        self.next_id += 1;
        self.next_id - 1
    }

    fn cancel(&mut self, id: i64) {
        let Some(token) = self.ids.get(&id).copied() else { return };
        self.forget(token);
        let canceled = WatchResponse { canceled: true, ..response(self.hub.revision(), id) };
        self.answer(canceled);
    }

    /// Gives the watcher its place in the hub, or leaves it behind to read from disk, or ends it.
    fn join(&mut self, token: Token, next_revision: i64) {
        let Some(entry) = self.watchers.get_mut(&token) else { return };
        match self.hub.join(&entry.watcher, next_revision) {
            Joined::Synced => {}
            Joined::Behind => self.fell_behind(token, next_revision),
            Joined::Compacted { compact_revision } => self.end_compacted(token, compact_revision),
        }
    }

    fn fell_behind(&mut self, token: Token, next_revision: i64) {
        let Some(entry) = self.watchers.get(&token) else { return };
        self.behind.insert(Follower { watcher: entry.watcher.clone(), next_revision });
        self.count_behind();
    }

    fn count_behind(&self) {
        self.counts.behind.store(self.behind.count() as _, Ordering::Relaxed);
    }

    fn end_compacted(&mut self, token: Token, compact_revision: i64) {
        let Some(entry) = self.forget(token) else { return };
        // Stock etcd leaves the header's revision empty here.
        let gone = WatchResponse { canceled: true, compact_revision, ..response(0, entry.id) };
        self.answer(gone);
    }

    fn forget(&mut self, token: Token) -> Option<Entry> {
        self.behind.remove(token);
        self.count_behind();
        let entry = self.watchers.remove(&token)?;
        self.counts.watchers.fetch_sub(1, Ordering::Relaxed);
        self.notified -= usize::from(entry.progress_notify);
        self.key_bytes -= entry.key_bytes;
        self.starts.remove(&(entry.start_revision, token));
        self.ids.remove(&entry.id);
        self.hub.leave(&entry.watcher.range, token);
        Some(entry)
    }

    fn caught_up(&mut self, Pass { newest, events, released }: Pass) {
        self.read_revision = self.read_revision.max(newest);
        // Stock says how far the store is, and not how far the events go.
        let ready = |(token, events)| Ready::Events { token, revision: newest, events, bytes: 0 };
        self.ready.extend(events.into_iter().map(ready));
        released.into_iter().for_each(|follower| self.join(follower.watcher.token, follower.next_revision));
        self.count_behind();
    }

    /// The disk failed: the watchers end, and the client starts them anew, perhaps elsewhere.
    fn end_unreadable(&mut self, tokens: BTreeSet<Token>) {
        for token in tokens {
            let Some(entry) = self.forget(token) else { continue };
            let mut ended = WatchResponse { canceled: true, ..response(self.hub.revision(), entry.id) };
            ended.cancel_reason = crate::error::Error::Corrupt.text().into();
            self.answer(ended);
        }
    }
}

impl Drop for WatchStream {
    fn drop(&mut self) {
        for (token, entry) in &self.watchers {
            self.hub.leave(&entry.watcher.range, *token);
        }
    }
}

fn response(revision: i64, watch_id: i64) -> WatchResponse {
    WatchResponse { header: Some(header(revision)), watch_id, ..WatchResponse::default() }
}

/// No key is the least key there is. Copied: a watcher must not hold the buffer that its request came in.
fn watched_range(key: &[u8], range_end: &[u8]) -> KeyRange {
    let key = if key.is_empty() { &b"\0"[..] } else { key };
    KeyRange::new(key, range_end)
}

/// Takes the result of the task, and never returns without one. A task that panicked takes the stream with it.
async fn finished<T>(task: &mut Option<JoinHandle<T>>) -> T {
    let Some(running) = task else { return std::future::pending().await };
    let result = running.await.expect("a read for a watcher does not panic and is not aborted");
    *task = None;
    result
}
