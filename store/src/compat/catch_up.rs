//! The form of catch-up that released programs call. Nothing in this workspace uses it.

use std::sync::Arc;

use crate::backend::BackendError;
use crate::mvcc::Mvcc;
use crate::watch::backlog::{Backlog, Follower};
use crate::watch::catch_up::{Pass, pass};
use crate::watch::event::Event;
use crate::watch::watcher::Watcher;

#[derive(Debug)]
pub struct Caught {
    pub watcher: Arc<Watcher>,
    pub outcome: Outcome,
}

#[derive(Debug)]
pub enum Outcome {
    /// All events from where it was up to and including `revision`, read from a state at `newest`.
    Events { revision: i64, newest: i64, events: Vec<Arc<Event>> },
    /// The history that the watcher needs is compacted.
    Compacted { compact_revision: i64 },
}

pub fn read(mvcc: &Mvcc, followers: &[Follower]) -> Result<Vec<Caught>, BackendError> {
    // A pass that meets a compacted watcher reads nothing for the others, so those stay out of it.
    let compacted = mvcc.compact_revision();
    let (gone, readable): (Vec<_>, Vec<_>) =
        followers.iter().cloned().partition(|follower| follower.next_revision < compacted);
    let mut backlog = Backlog::default();
    readable.into_iter().for_each(|follower| backlog.insert(follower));
    let Pass { newest, mut events, released } = pass(mvcc, &mut backlog)?;
    let compact_revision = mvcc.compact_revision();
    let caught = |Follower { watcher, next_revision }| {
        let outcome = match events.remove(&watcher.token).unwrap_or_default() {
            events if events.is_empty() && next_revision < compact_revision => {
                Outcome::Compacted { compact_revision }
            }
            events => Outcome::Events { revision: next_revision - 1, newest, events },
        };
        Caught { watcher, outcome }
    };
    Ok(gone.into_iter().chain(released).chain(backlog.release(i64::MAX, usize::MAX)).map(caught).collect())
}
