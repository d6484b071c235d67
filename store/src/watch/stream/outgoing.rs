//! Turns the items of the inbox into responses. Consecutive events of a watcher are gathered, and rendered only when they are sent.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use balsa_wire::etcd::etcdserverpb::WatchResponse;

use super::{NO_WATCH_ID, WatchStream, response};
use crate::host;
use crate::limits::WATCH_RESPONSE_BYTES;
use crate::mvcc::Mvcc;
use crate::watch::event::Event;
use crate::watch::fragment;
use crate::watch::inbox::Item;
use crate::watch::watcher::Token;

/// A response that is not rendered yet.
#[derive(Debug)]
pub(super) enum Ready {
    Response(WatchResponse),
    Events { token: Token, revision: i64, events: Vec<Arc<Event>>, bytes: usize },
}

impl WatchStream {
    /// A response that needs no waiting; `None` if there is none.
    pub fn ready(&mut self) -> Option<WatchResponse> {
        loop {
            if let Some(response) = self.outbox.pop_front() {
                return Some(response);
            }
            if self.rendering.is_some() {
                return None;
            }
            if self.ready.is_empty() {
                self.drain_inbox();
                if self.is_progress_deferred {
                    self.request_progress();
                    self.drain_inbox();
                }
            }
            match self.ready.pop_front()? {
                Ready::Response(response) => {
                    self.answers -= 1;
                    self.outbox.push_back(response);
                }
                Ready::Events { token, revision, events, .. } => self.render(token, revision, events),
            }
        }
    }

    /// Queues a response without events.
    pub(super) fn answer(&mut self, response: WatchResponse) {
        self.answers += 1;
        self.ready.push_back(Ready::Response(response));
    }

    /// Consecutive revisions of one watcher share a response while it is small.
    fn drain_inbox(&mut self) {
        let mut open: BTreeMap<Token, usize> = BTreeMap::new();
        for item in self.inbox.drain() {
            match item {
                Item::Events { token, revision, events } => self.gather(&mut open, token, revision, events),
                Item::Behind { token, next_revision } => {
                    open.remove(&token);
                    self.fell_behind(token, next_revision);
                }
                Item::Progress { token, revision } => {
                    open.clear();
                    self.progress(token, revision);
                }
            }
        }
    }

    fn gather(
        &mut self,
        open: &mut BTreeMap<Token, usize>,
        token: Token,
        revision: i64,
        mut events: Vec<Arc<Event>>,
    ) {
        let bytes: usize = events.iter().map(|event| event.size_bytes()).sum();
        if let Some(Ready::Events { revision: last, events: gathered, bytes: sum, .. }) =
            open.get(&token).and_then(|at| self.ready.get_mut(*at))
            && *sum + bytes <= WATCH_RESPONSE_BYTES
        {
            gathered.append(&mut events);
            (*last, *sum) = (revision, *sum + bytes);
            return;
        }
        open.insert(token, self.ready.len());
        self.ready.push_back(Ready::Events { token, revision, events, bytes });
    }

    fn progress(&mut self, token: Option<Token>, revision: i64) {
        let id = match token {
            None => NO_WATCH_ID,
            Some(token) => match self.watchers.get(&token) {
                Some(entry) => entry.id,
                None => return,
            },
        };
        self.answer(response(revision, id));
    }

    /// Drops the events of a watcher that was cancelled meanwhile. A response that needs the disk is made on a blocking thread,
    /// and all later ones wait for it.
    fn render(&mut self, token: Token, revision: i64, events: Vec<Arc<Event>>) {
        let Some(entry) = self.watchers.get_mut(&token) else { return };
        entry.quiet = false;
        self.counts.sent_events.fetch_add(events.len() as u64, Ordering::Relaxed);
        let (id, prev_kv, fragment_bytes) =
            (entry.id, entry.prev_kv, entry.fragment.then_some(self.options.fragment_bytes));
        let needs_disk = prev_kv && events.iter().any(|event| event.previous_is_on_disk());
        let render = move |mvcc: &Mvcc| {
            let events = events.iter().map(|event| event.wire(mvcc, prev_kv)).collect();
            let whole = WatchResponse { events, ..response(revision, id) };
            match fragment_bytes {
                Some(bytes) => fragment::split(whole, bytes),
                None => vec![whole],
            }
        };
        if needs_disk {
            let mvcc = self.hub.mvcc().clone();
            self.rendering = Some(host::spawn_blocking(move || render(&mvcc)));
        } else {
            self.outbox.extend(render(self.hub.mvcc()));
        }
    }
}
