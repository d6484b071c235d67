//! Merges the appends to one member during a burst of writes, as long as no request waits for them.
//!
//! Two kinds of append can wait for the next one: an empty one that only announces a commit, and entries for a member outside the
//! quickest majority. If a member of that majority fails, one commit waits for a held append, whose receiver then takes its place.
//!
//! Promised: no append waits longer than [`APPEND_HOLD`], or while its member waits to apply an entry for a client.
//! To raft this is only a slower network, so safety does not depend on it (docs/design/store.md).

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::stream::Fuse;
use futures::{Stream, StreamExt};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};

use super::log_store::payload_bytes;
use super::types::{LogId, TypeConfig};
use crate::cluster::MemberTable;
use crate::host::watch;
use crate::limits::{APPEND_BURST, APPEND_HOLD, COMMIT_HOLD, HELD_APPEND_BYTES};

type Append = openraft::raft::AppendEntriesRequest<TypeConfig>;

/// The leader's knowledge of how soon each member needs its appends.
pub struct Followers {
    table: watch::Receiver<Arc<MemberTable>>,
    progress: Mutex<BTreeMap<u64, Progress>>,
    awaited_more: Notify,
}

#[derive(Default, Clone, Copy)]
struct Progress {
    /// How far the member has synced, and how many others were there before it. Greater is quicker.
    lead: (Option<LogId>, Reverse<usize>),
    awaited: u64,
}

impl Followers {
    pub fn new(table: watch::Receiver<Arc<MemberTable>>) -> Self {
        Self { table, progress: Mutex::default(), awaited_more: Notify::new() }
    }

    pub fn note_answer(&self, member: u64, matched: Option<LogId>) {
        let mut all = self.progress.lock();
        let lead = (matched, Reverse(all.values().filter(|other| other.lead.0 >= matched).count()));
        all.entry(member).and_modify(|own| own.lead = own.lead.max(lead));
    }

    /// The member will answer a client once it has applied `index`.
    pub fn note_awaited(&self, member: u64, index: u64) {
        if let Some(own) = self.progress.lock().get_mut(&member).filter(|own| own.awaited < index) {
            own.awaited = index;
            self.awaited_more.notify_waiters();
        }
    }

    /// Wraps a new stream of appends to `member`.
    pub fn coalesce(
        self: Arc<Self>,
        member: u64,
        appends: impl Stream<Item = Append> + Unpin,
    ) -> impl Stream<Item = Append> {
        {
            let mut all = self.progress.lock();
            all.retain(|id, _| !self.table.borrow().is_removed(*id));
            all.insert(member, Progress::default());
        }
        let state = Coalescer {
            appends: appends.fuse(),
            followers: self,
            member,
            next: None,
            appliable: 0,
            burst: 0,
            last_write: Instant::now(),
        };
        futures::stream::unfold(state, async |mut state| Some((state.merged().await?, state)))
    }

    /// Whether the leader and quicker voters make a majority.
    fn is_spare(&self, member: u64) -> bool {
        let (all, table) = (self.progress.lock(), self.table.borrow());
        let lead = |id| all.get(&id).map(|progress| progress.lead);
        let voters = || table.iter().filter(|voter| !voter.is_learner);
        voters().filter(|voter| lead(voter.member_id) > lead(member)).count() >= voters().count() / 2
    }

    fn awaited(&self, member: u64) -> u64 {
        self.progress.lock().get(&member).map_or(0, |own| own.awaited)
    }
}

struct Coalescer<S> {
    appends: Fuse<S>,
    followers: Arc<Followers>,
    member: u64,
    /// An append that did not fit behind the one before.
    next: Option<Append>,
    /// The appends so far let the member apply up to this index.
    appliable: u64,
    /// Counts appends with entries that followed one another within [`APPEND_HOLD`].
    burst: u64,
    last_write: Instant,
}

impl<S: Stream<Item = Append> + Unpin> Coalescer<S> {
    async fn merged(&mut self) -> Option<Append> {
        let mut held = match self.next.take() {
            Some(next) => next,
            None => self.receive().await?,
        };
        let (followers, since) = (self.followers.clone(), Instant::now());
        loop {
            let awaited_more = followers.awaited_more.notified();
            let Some(hold) = self.hold(&held).filter(|hold| since.elapsed() < *hold) else { break };
            let next = tokio::select! {
                biased;
                next = self.receive() => next,
                () = awaited_more => continue,
                () = sleep_until(since + hold) => None,
            };
            match next {
                Some(mut next) if next.vote == held.vote && next.prev_log_id == last(&held) => {
                    held.entries.append(&mut next.entries);
                    held.leader_commit = next.leader_commit;
                }
                next => {
                    self.next = next;
                    break;
                }
            }
        }
        self.appliable = index(held.leader_commit.min(last(&held)));
        Some(held)
    }

    async fn receive(&mut self) -> Option<Append> {
        let (append, now) = (self.appends.next().await?, Instant::now());
        if now - self.last_write > APPEND_HOLD {
            self.burst = 0;
        }
        if !append.entries.is_empty() {
            (self.burst, self.last_write) = (self.burst + 1, now);
        }
        Some(append)
    }

    /// How long the append may wait in all.
    fn hold(&self, append: &Append) -> Option<Duration> {
        let is_large = append.entries.iter().map(payload_bytes).sum::<usize>() >= HELD_APPEND_BYTES;
        if self.burst <= APPEND_BURST || is_large || self.followers.awaited(self.member) > self.appliable {
            return None;
        }
        if append.entries.is_empty() {
            Some(COMMIT_HOLD)
        } else {
            self.followers.is_spare(self.member).then_some(APPEND_HOLD)
        }
    }
}

fn last(append: &Append) -> Option<LogId> {
    append.entries.last().map(|entry| entry.log_id).or(append.prev_log_id)
}

fn index(log_id: Option<LogId>) -> u64 {
    log_id.map_or(0, |log_id| log_id.index)
}

#[cfg(test)]
#[path = "coalesce_test.rs"]
mod tests;
