//! Bounds the log: decides when to sync the state, and which entries to purge afterwards.
//!
//! Raft syncs the state every `--snapshot-count` entries. Entries are batches of very different sizes, so a count bounds
//! neither disk use nor the time to start. The state is therefore also synced after [`Retention::snapshot_bytes`]. For lagging
//! followers the log keeps `--snapshot-catchup-entries` older entries, up to [`LOG_KEEP_BYTES`].
//!
//! While a member receives a snapshot, the log also keeps the entries that it needs next ([`super::transfers`]), up to
//! [`LOG_TRANSFER_BYTES`] and [`LOG_TRANSFER_ENTRIES`]. A member that lags further could not keep up anyway.
//! Invariant: only entries that the synced state includes are purged; raft checks this again.

use std::sync::Arc;

use openraft::async_runtime::watch::WatchReceiver;
use parking_lot::RwLock;
use tokio_util::sync::CancellationToken;

use super::raft::Raft;
use super::transfers::Transfers;
use super::types::LogId;
use super::wal::Index;
use crate::limits::{LOG_KEEP_BYTES, LOG_TRANSFER_BYTES, LOG_TRANSFER_ENTRIES};

pub struct Retention {
    pub raft: Raft,
    pub log: Arc<RwLock<Index>>,
    pub transfers: Transfers,
    pub catch_up_entries: u64,
    /// Appended bytes after which the state is synced.
    pub snapshot_bytes: u64,
}

/// The two bounds of [`Retention`].
#[derive(Clone, Copy)]
struct Bounds {
    catch_up_entries: u64,
    snapshot_bytes: u64,
}

/// Indexes of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Positions {
    applied: Option<u64>,
    /// The last entry that the synced state includes.
    snapshot: Option<u64>,
    purged: Option<u64>,
    /// Receivers of snapshots need the entries after this one; `None` if there are no receivers.
    not_needed: Option<u64>,
}

/// The state that one step leaves for the next.
#[derive(Debug, Default)]
struct Memory {
    snapshot: Option<u64>,
    /// The value of [`Index::appended_bytes`] when a sync was last requested or finished.
    appended_bytes: u64,
    /// A purge up to this index waits until no receiver of a snapshot needs the entries.
    held: Option<u64>,
}

#[derive(Debug, PartialEq, Eq)]
enum Step {
    Nothing,
    Snapshot,
    Purge { upto: u64 },
}

impl Retention {
    /// Runs until shutdown, or until raft has stopped.
    pub async fn run(self, shutdown: CancellationToken) {
        // It watches only these two, since raft's full metrics change with every message.
        let (mut applied, mut snapshots) =
            (self.raft.watch_apply_progress(), self.raft.watch_snapshot_progress());
        let mut memory = Memory::default();
        let bounds = Bounds { catch_up_entries: self.catch_up_entries, snapshot_bytes: self.snapshot_bytes };
        loop {
            let snapshot = index(snapshots.get());
            let seen = Positions {
                applied: index(applied.get()),
                snapshot,
                purged: index(self.raft.data_metrics().borrow_watched().purged),
                not_needed: self.not_needed(snapshot.unwrap_or(0)),
            };
            let step = step(&mut memory, seen, &self.log, bounds);
            let asked = match step {
                Step::Nothing => Ok(()),
                Step::Snapshot => self.raft.trigger().snapshot().await,
                Step::Purge { upto } => self.raft.trigger().purge_log(upto).await,
            };
            if asked.is_err() {
                return;
            }
            tokio::select! {
                biased;
                () = shutdown.cancelled() => return,
                changed = applied.changed() => if changed.is_err() {
                    return;
                },
                changed = snapshots.changed() => if changed.is_err() {
                    return;
                }
            }
        }
    }

    fn not_needed(&self, snapshot: u64) -> Option<u64> {
        if self.transfers.is_empty() {
            return None;
        }
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let matched = |member: u64| Some(index(*metrics.replication.as_ref()?.get(&member)?).unwrap_or(0));
        self.transfers.not_needed(matched, snapshot)
    }
}

fn index(log_id: Option<LogId>) -> Option<u64> {
    log_id.map(|log_id| log_id.index)
}

fn step(memory: &mut Memory, seen: Positions, log: &RwLock<Index>, bounds: Bounds) -> Step {
    let Bounds { catch_up_entries, snapshot_bytes } = bounds;
    let log = log.read();
    if seen.snapshot != memory.snapshot {
        *memory = Memory { snapshot: seen.snapshot, appended_bytes: log.appended_bytes(), held: None };
        return seen.snapshot.map_or(Step::Nothing, |snapshot| {
            let wanted = beyond(snapshot, &log, catch_up_entries, LOG_KEEP_BYTES);
            let longest = beyond(snapshot, &log, LOG_TRANSFER_ENTRIES, LOG_TRANSFER_BYTES);
            let upto = match seen.not_needed {
                Some(not_needed) => wanted.min(longest.max(Some(not_needed))),
                None => wanted,
            };
            memory.held = wanted.filter(|wanted| Some(*wanted) > upto);
            purge(seen, upto)
        });
    }
    if memory.held.is_some() && seen.not_needed.is_none_or(|not_needed| Some(not_needed) >= memory.held) {
        return purge(seen, memory.held.take());
    }
    if log.appended_bytes() - memory.appended_bytes > snapshot_bytes && seen.applied > seen.snapshot {
        memory.appended_bytes = log.appended_bytes();
        return Step::Snapshot;
    }
    Step::Nothing
}

/// The newest entry to purge under these limits. It is never later than `snapshot`.
fn beyond(snapshot: u64, log: &Index, keep_entries: u64, keep_bytes: u64) -> Option<u64> {
    let beyond = snapshot.checked_sub(keep_entries).max(log.newest_beyond(keep_bytes));
    beyond.map(|index| index.min(snapshot))
}

fn purge(seen: Positions, upto: Option<u64>) -> Step {
    match upto {
        Some(upto) if Some(upto) > seen.purged => Step::Purge { upto },
        Some(_) | None => Step::Nothing,
    }
}

#[cfg(test)]
mod tests {
    use super::super::wal::record::Effect;
    use super::*;
    use crate::limits::LOG_SNAPSHOT_BYTES;

    const MIB: u64 = 1 << 20;

    /// A log with entries of these sizes, from index 0 on.
    fn log(sizes: &[u64]) -> RwLock<Index> {
        let mut index = Index::default();
        for (at, size) in sizes.iter().enumerate() {
            let entry = Effect::Entry { index: at as u64, at: 0..*size as usize };
            index.apply(&entry, 1, 0).unwrap();
        }
        RwLock::new(index)
    }

    fn at(applied: u64, snapshot: Option<u64>, purged: Option<u64>) -> Positions {
        Positions { applied: Some(applied), snapshot, purged, not_needed: None }
    }

    fn step(memory: &mut Memory, seen: Positions, log: &RwLock<Index>, catch_up_entries: u64) -> Step {
        super::step(memory, seen, log, Bounds { catch_up_entries, snapshot_bytes: LOG_SNAPSHOT_BYTES })
    }

    #[test]
    fn many_bytes_ask_for_a_snapshot_once() {
        let log = log(&[32 * MIB, 32 * MIB, MIB]);
        let mut memory = Memory::default();
        assert_eq!(step(&mut memory, at(2, None, None), &log, 5), Step::Snapshot);
        assert_eq!(step(&mut memory, at(2, None, None), &log, 5), Step::Nothing, "it is under way");
        let nothing_new = at(2, Some(2), None);
        assert_eq!(step(&mut Memory { snapshot: Some(2), ..memory }, nothing_new, &log, 5), Step::Nothing);
    }

    #[test]
    fn few_bytes_are_left_to_the_count_of_entries() {
        let log = log(&[32 * MIB, 32 * MIB]);
        assert_eq!(step(&mut Memory::default(), at(1, None, None), &log, 5), Step::Nothing);
    }

    #[test]
    fn what_goes_behind_a_snapshot() {
        let small = vec![1; 100];
        let large = vec![10 * MIB; 10];
        for (sizes, snapshot, purged, catch_up, want) in [
            (&small, 99, None, 30, Step::Purge { upto: 69 }),
            (&small, 20, None, 30, Step::Nothing),
            (&small, 99, Some(69), 30, Step::Nothing),
            // The byte limit keeps 6 entries of 10 MiB, although the count allows more.
            (&large, 9, None, 30, Step::Purge { upto: 3 }),
            (&large, 9, None, 2, Step::Purge { upto: 7 }),
            // The purge never passes the synced state.
            (&large, 1, None, 30, Step::Purge { upto: 1 }),
        ] {
            let log = log(sizes);
            let seen = at(sizes.len() as u64 - 1, Some(snapshot), purged);
            assert_eq!(step(&mut Memory::default(), seen, &log, catch_up), want, "{seen:?}, {catch_up}");
        }
    }
    /// Otherwise a slow receiver would need one snapshot after another.
    #[test]
    fn what_a_member_needs_that_is_sent_the_state_stays() {
        let log = log(&[1; 200]);
        let mut memory = Memory::default();
        let seen = |snapshot, not_needed| Positions { not_needed, ..at(199, Some(snapshot), Some(20)) };
        assert_eq!(step(&mut memory, seen(100, Some(50)), &log, 30), Step::Purge { upto: 50 });
        assert_eq!(step(&mut memory, seen(100, Some(50)), &log, 30), Step::Nothing, "it is on its way");
        assert_eq!(step(&mut memory, seen(199, Some(50)), &log, 30), Step::Purge { upto: 50 });
        assert_eq!(step(&mut memory, seen(199, Some(120)), &log, 30), Step::Nothing, "it catches up");
        assert_eq!(step(&mut memory, seen(199, None), &log, 30), Step::Purge { upto: 169 });
        assert_eq!(step(&mut memory, seen(199, None), &log, 30), Step::Nothing);
    }

    #[test]
    fn a_member_that_is_sent_the_state_is_not_waited_for_without_end() {
        let log = log(&[100 * MIB; 20]);
        let seen = Positions { not_needed: Some(2), ..at(19, Some(19), None) };
        // 10 entries of 100 MiB fit into a gibibyte.
        assert_eq!(step(&mut Memory::default(), seen, &log, 30), Step::Purge { upto: 9 });
    }
}
