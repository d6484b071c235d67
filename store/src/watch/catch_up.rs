//! Catch-up: reads the changes that watchers have missed from the column family `log`, in revision order.
//!
//! One pass serves all watchers of a stream that are behind, and costs what it reads and delivers. It stops between two revisions
//! once a bound is reached.
//! Never a gap: history is checked *after* the view is taken, and records go only after their compaction is announced.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use super::backlog::Backlog;
pub use super::backlog::Follower;
use super::event::Event;
use super::watcher::Token;
use crate::backend::{BackendError, Column, View};
pub use crate::compat::catch_up::*;
use crate::limits::{
    CATCH_UP_BYTES, CATCH_UP_DELIVERIES, CATCH_UP_EVENTS, CATCH_UP_RELEASES, CATCH_UP_REVISIONS,
};
use crate::mvcc::codec::{self, Kind};
use crate::mvcc::read::{corrupt, decode, log_record};
use crate::mvcc::{Mvcc, key_value};
use crate::revision::Revision;

type Events = BTreeMap<Token, Vec<Arc<Event>>>;

#[derive(Debug)]
pub struct Pass {
    /// The revision of the state that was read.
    pub newest: i64,
    pub events: Events,
    /// Watchers that have left the backlog, because they reached `newest` or their history is compacted.
    pub released: Vec<Follower>,
}

/// Blocks on the disk. After an error the backlog may be ahead of what its watchers got.
pub fn pass(mvcc: &Mvcc, backlog: &mut Backlog) -> Result<Pass, BackendError> {
    let version = mvcc.version();
    let newest = version.revision;
    version.backend.read(|view| {
        let compact_revision = mvcc.compact_revision();
        let (events, release_before) = match backlog.oldest() {
            Some(oldest) if oldest < compact_revision => (Events::new(), compact_revision),
            Some(oldest) if oldest <= newest => {
                let events = read_events(view, oldest, newest, backlog)?;
                (events, if backlog.oldest() > Some(newest) { i64::MAX } else { i64::MIN })
            }
            _ => (Events::new(), i64::MAX),
        };
        Ok(Pass { newest, events, released: backlog.release(release_before, CATCH_UP_RELEASES) })
    })
}

fn read_events(
    view: &dyn View,
    from: i64,
    newest: i64,
    backlog: &mut Backlog,
) -> Result<Events, BackendError> {
    let lower = codec::log_key(Revision::new(from, 0));
    let upper = codec::log_key(Revision::new(newest + 1, 0));
    let (mut events, mut wanting) = (Events::new(), Vec::new());
    let mut budget = Budget { revision: from - 1, ..Budget::default() };
    let mut reached = newest;
    let mut cursor = view.cursor(Column::Log, &lower, &upper);
    cursor.seek(&lower)?;
    while let Some((at, bytes)) = cursor.item() {
        let revision = codec::parse_log_key(at).ok_or_else(|| corrupt(Column::Log, at))?;
        if budget.ends_before(revision.main) {
            reached = budget.revision;
            break;
        }
        let (meta, key) = log_record(at, bytes)?;
        let routes = backlog.advance(revision.main).expect("the pass began at the oldest watcher");
        routes.visit(key, |watcher| wanting.extend(watcher.wants_kind(meta.kind).then_some(watcher.token)));
        if !wanting.is_empty() {
            let event = Arc::new(read_event(view, key, revision, meta.kind)?);
            budget.spend(&event, wanting.len());
            wanting.drain(..).for_each(|token| events.entry(token).or_default().push(event.clone()));
        }
        cursor.next()?;
    }
    backlog.advance(reached + 1);
    Ok(events)
}

fn read_event(view: &dyn View, key: &[u8], revision: Revision, kind: Kind) -> Result<Event, BackendError> {
    let at = codec::kv_key(key, revision);
    let bytes = view.get(Column::Kv, &at)?.ok_or_else(|| corrupt(Column::Kv, &at))?;
    let record = decode(Column::Kv, &at, bytes)?;
    let kv = key_value(Bytes::copy_from_slice(key), revision, record.meta, record.payload);
    Ok(Event::from_history(kind, kv))
}

/// How much of a pass is used up.
#[derive(Default)]
struct Budget {
    /// The one being read.
    revision: i64,
    revisions: i64,
    events: usize,
    deliveries: usize,
    bytes: usize,
}

impl Budget {
    /// Whether the pass ends before the revision: only ever between two revisions.
    fn ends_before(&mut self, revision: i64) -> bool {
        if revision == self.revision {
            return false;
        }
        let over = self.revisions >= CATCH_UP_REVISIONS
            || self.events >= CATCH_UP_EVENTS
            || self.deliveries >= CATCH_UP_DELIVERIES
            || self.bytes >= CATCH_UP_BYTES;
        if !over {
            self.revision = revision;
            self.revisions += 1;
        }
        over
    }

    fn spend(&mut self, event: &Event, watchers: usize) {
        self.events += 1;
        self.deliveries += watchers;
        self.bytes += event.size_bytes();
    }
}
