//! Compaction: removes, in the background, the versions that no read at or after the compact revision can see.
//!
//! `Compact(R)` itself is one small write (`compact_scheduled = R`, published at once: reads below R fail from then on).
//! The removal follows in steps, each bounded in records and bytes. It walks `log` from the last finished compaction to R:
//! each change in that window takes the version away that it superseded, and a delete *before* R goes itself. So the newest
//! version of each key at or before R is what stays.
//! ```text
//! a: put 2, put 4, del 6, put 8      compact 6: 2 and 4 go, the delete at exactly 6 stays (a watch from 6 needs it)
//!                                    compact 7: 2, 4 and 6 go
//! ```
//! Invariant: of a key that a finished compaction has passed, one version at most is left at or before its revision.
//! Each step writes down how far the walk is (`compact_reached`), so that a restart goes on from there. A step that fails is
//! tried again after a pause. Apply never depends on how far the removal is.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::mpsc::{self, error::TryRecvError};
use tokio::time::Instant;

use super::codec::{self, Kind, Meta};
use super::counts::Counts;
use super::hash::{KvHash, hash_for_compaction};
use super::load::{self, COMPACT_FINISHED, COMPACT_REACHED};
use super::read::{corrupt, log_record};
use super::{Mvcc, times};
use crate::backend::{Backend, BackendError, Column, Cursor, View, WriteBatch};
pub use crate::compat::globals::set_pace;
use crate::failpoint::{self, Point};
use crate::host::{self, Thread};
use crate::limits::{
    COMPACTION_KNOWN_BYTES, COMPACTION_PAUSE, COMPACTION_RETRY, COMPACTION_RETRY_LOOK, COMPACTION_STEP_BYTES,
    COMPACTION_STEP_RECORDS, STEPS_BEFORE_SEEK,
};
use crate::revision::Revision;

/// One removal under way.
#[derive(Debug, Clone)]
pub struct Compaction {
    /// The last compaction that was complete: what it left of a key supersedes nothing any more.
    finished: i64,
    /// Versions that no read at or after this revision can see are removed.
    target: i64,
    place: Place,
    /// Records that a step looks at.
    step_records: usize,
    /// Versions that went so far.
    removed: u64,
    known: Known,
}

/// The version that is left of each key that the walk has passed lately, if any. It saves a seek for the key's next change.
#[derive(Debug, Clone, Default)]
struct Known {
    newest: HashMap<Vec<u8>, Option<Revision>>,
    bytes: usize,
}

impl Known {
    /// The map and the allocator take about this much beside each key.
    const ENTRY_BYTES: usize = 96;
}

/// Where the next step begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Place {
    /// At this record of `log`.
    Log(Revision),
    /// The log is done; at the time of this revision.
    Times(i64),
    End,
}

/// The deletes of one step.
#[derive(Debug, Default)]
struct Piece {
    batch: WriteBatch,
    removed: u64,
    /// Records that were looked at, and bytes of keys that are remembered.
    records: usize,
    key_bytes: usize,
}

impl Piece {
    fn is_full(&self, records: usize) -> bool {
        self.records >= records || self.key_bytes + self.batch.size_bytes() >= COMPACTION_STEP_BYTES
    }

    fn remove(&mut self, key: &[u8], revision: Revision) {
        self.batch.delete(Column::Kv, codec::kv_key(key, revision));
        self.batch.delete(Column::Log, codec::log_key(revision));
        self.removed += 1;
    }
}

impl Compaction {
    /// Like [`Self::resume`], but ignores the progress of an earlier process.
    pub fn new(finished: i64, target: i64) -> Self {
        let place = Place::Log(Revision::new(finished.clamp(0, target.max(0)), 0));
        Self {
            finished,
            target,
            place,
            step_records: COMPACTION_STEP_RECORDS,
            removed: 0,
            known: Known::default(),
        }
    }

    /// From the last finished compaction (the delete kept at exactly that revision goes now) to `target`, or from where an
    /// earlier process was on that way.
    pub fn resume(backend: &dyn Backend, finished: i64, target: i64) -> Result<Self, BackendError> {
        let reached = backend.read(|view| load::number(view, COMPACT_REACHED))?;
        // All before it is done, whatever the target was. At it, deletes may have been kept.
        let first = finished.max(reached.unwrap_or(0)).clamp(0, target.max(0));
        let place = Place::Log(Revision::new(first, 0));
        Ok(Self {
            finished,
            target,
            place,
            step_records: COMPACTION_STEP_RECORDS,
            removed: 0,
            known: Known::default(),
        })
    }

    /// Does one bounded piece of work; true when there is no more.
    pub fn step(&mut self, backend: &dyn Backend) -> Result<bool, BackendError> {
        // A step that fails must leave nothing known. During a step nothing is forgotten, because the view lacks its deletes.
        let mut known = std::mem::take(&mut self.known);
        let (Piece { mut batch, removed, .. }, place) = backend.read(|view| self.gather(view, &mut known))?;
        match place {
            Place::Log(next) => batch.put(Column::Meta, COMPACT_REACHED, codec::i64_value(next.main)),
            Place::Times(_) => batch.put(Column::Meta, COMPACT_REACHED, codec::i64_value(self.target)),
            Place::End => {
                batch.delete(Column::Meta, COMPACT_REACHED);
                batch.put(Column::Meta, COMPACT_FINISHED, codec::i64_value(self.target));
            }
        }
        backend.write(&batch)?;
        self.removed += removed;
        self.place = place;
        if known.bytes < COMPACTION_KNOWN_BYTES {
            self.known = known;
        }
        Ok(place == Place::End)
    }

    /// Returns the deletes of the next step, and where the one after it begins.
    fn gather(&self, view: &dyn View, known: &mut Known) -> Result<(Piece, Place), BackendError> {
        let (mut piece, mut place) = (Piece::default(), self.place);
        if let Place::Log(from) = place {
            place = self.superseded(view, from, &mut piece, known)?;
        }
        if let Place::Times(from) = place {
            let room = self.step_records - piece.records;
            let next = times::forget(view, from, self.target, room, &mut piece.batch)?;
            place = next.map_or(Place::End, Place::Times);
        }
        Ok((piece, place))
    }

    /// Removes what the changes from `from` on supersede.
    fn superseded(
        &self,
        view: &dyn View,
        from: Revision,
        piece: &mut Piece,
        known: &mut Known,
    ) -> Result<Place, BackendError> {
        let lower = codec::log_key(from);
        let upper = codec::log_key(Revision::new(self.target + 1, 0));
        let mut cursor = view.cursor(Column::Log, &lower, &upper);
        cursor.seek(&lower)?;
        let mut versions = view.short_cursor(Column::Kv, &[], STEPS_BEFORE_SEEK);
        while let Some((at, bytes)) = cursor.item() {
            let revision = codec::parse_log_key(at).ok_or_else(|| corrupt(Column::Log, at))?;
            if piece.is_full(self.step_records) {
                return Ok(Place::Log(revision));
            }
            let (meta, key) = log_record(at, bytes)?;
            let stays = meta.kind == Kind::Put || revision.main == self.target;
            let left = stays.then_some(revision);
            let previous = if let Some(newest) = known.newest.get_mut(key) {
                std::mem::replace(newest, left)
            } else {
                known.newest.insert(key.to_vec(), left);
                known.bytes += key.len() + Known::ENTRY_BYTES;
                piece.key_bytes += key.len();
                if self.may_supersede(revision, meta) {
                    previous(view, &mut *versions, key, revision)?
                } else {
                    None
                }
            };
            if let Some(previous) = previous {
                piece.remove(key, previous);
            }
            if !stays {
                piece.remove(key, revision);
            }
            piece.records += 1;
            cursor.next()?;
        }
        Ok(Place::Times(0))
    }

    /// Whether an older version of the key can still be there.
    fn may_supersede(&self, revision: Revision, meta: Meta) -> bool {
        // A key that is made anew follows nothing or a delete, which has gone by itself unless it is as new as the target.
        let is_made_anew = meta.kind == Kind::Put && meta.version <= 1;
        revision.main > self.finished && !(is_made_anew && revision.main < self.target)
    }
}

/// The version of `key` before the one at `revision`. `versions` is a short cursor, which is reused because a new one costs as
/// much as a seek.
fn previous(
    view: &dyn View,
    versions: &mut dyn Cursor,
    key: &[u8],
    revision: Revision,
) -> Result<Option<Revision>, BackendError> {
    // Older versions stand behind newer ones.
    let (prefix, mut behind) = (codec::kv_prefix(key), codec::kv_key(key, revision));
    behind.push(0);
    let found = |cursor: &dyn Cursor| {
        let Some((at, _)) = cursor.item().filter(|(at, _)| at.starts_with(&prefix)) else { return Ok(None) };
        Ok(Some(codec::split_kv_revision(at).ok_or_else(|| corrupt(Column::Kv, at))?.1))
    };
    versions.seek(&behind)?;
    if !versions.gave_up() {
        return found(versions);
    }
    let mut cursor = view.cursor(Column::Kv, &behind, &[&prefix[..], &[0xff; 13]].concat());
    cursor.seek(&behind)?;
    found(&*cursor)
}

/// One compaction for the removal thread.
#[derive(Debug, Clone)]
pub struct Job {
    pub backend: Arc<dyn Backend>,
    pub finished: i64,
    pub target: i64,
    /// Nothing of it has been removed yet: the history before it can still be hashed.
    pub fresh: bool,
}

impl Job {
    /// Both in one, unless the newer one is of a state that has replaced this one's.
    fn followed_by(self, newer: Job) -> Job {
        if Arc::ptr_eq(&self.backend, &newer.backend) {
            Job { finished: self.finished.min(newer.finished), fresh: false, ..newer }
        } else {
            newer
        }
    }
}

/// The removal thread. Dropping this stops it after the current step and waits for that, so the state is closed before it is
/// opened again.
#[derive(Debug)]
pub struct Remover {
    /// `None` only while this is dropped: the thread ends when the channel closes.
    jobs: Option<mpsc::UnboundedSender<Job>>,
    stop: Arc<AtomicBool>,
    thread: Option<Thread>,
}

impl Remover {
    pub fn spawn(mvcc: Mvcc) -> std::io::Result<Self> {
        let (jobs, inbox) = mpsc::unbounded_channel();
        let stop = Arc::new(AtomicBool::new(false));
        let stopped = stop.clone();
        let thread = host::spawn_thread("compaction", run(mvcc, inbox, stopped))?;
        Ok(Self { jobs: Some(jobs), stop, thread: Some(thread) })
    }

    pub fn start(&self, job: Job) {
        if let Some(jobs) = &self.jobs {
            // The thread ends only with this, or because it panicked.
            let _ = jobs.send(job);
        }
    }
}

impl Drop for Remover {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        self.jobs = None;
        if let Some(thread) = self.thread.take() {
            thread.join();
        }
    }
}

async fn run(mvcc: Mvcc, mut inbox: mpsc::UnboundedReceiver<Job>, stop: Arc<AtomicBool>) {
    let mut next = inbox.recv().await;
    while let Some(job) = next {
        if job.fresh && mvcc.compaction_hashes().are_kept() {
            keep_hash(&mvcc, &job);
        }
        next = match remove(&job, &mvcc, &stop).await {
            Ok(true) => {
                mvcc.compaction_done(job.target);
                inbox.recv().await
            }
            Ok(false) => return,
            Err(error) => {
                tracing::error!(
                    error = &error as &dyn std::error::Error,
                    revision = job.target,
                    retry_after = ?COMPACTION_RETRY,
                    "superseded versions cannot be removed"
                );
                mvcc.compaction_failed(job.target);
                after_failure(job, &mut inbox, &stop).await
            }
        };
    }
}

/// The same again after a pause, with what came meanwhile. `None` once the store stops.
async fn after_failure(job: Job, inbox: &mut mpsc::UnboundedReceiver<Job>, stop: &AtomicBool) -> Option<Job> {
    let since = Instant::now();
    while since.elapsed() < COMPACTION_RETRY && !stop.load(Ordering::Relaxed) {
        match inbox.try_recv() {
            Ok(newer) => return Some(job.followed_by(newer)),
            Err(TryRecvError::Empty) => host::nap(COMPACTION_RETRY_LOOK).await,
            Err(TryRecvError::Disconnected) => return None,
        }
    }
    Some(Job { fresh: false, ..job })
}

/// A hash that cannot be taken is not kept; the removal will report the broken disk.
fn keep_hash(mvcc: &Mvcc, job: &Job) {
    let hashed = job.backend.read(|view| hash_for_compaction(view, job.target, job.finished));
    if let Ok(hash) = hashed {
        let (revision, compact_revision) = (job.target, job.finished);
        let current_revision = mvcc.revision();
        mvcc.compaction_hashes().store(KvHash { hash, revision, compact_revision, current_revision });
    }
}

/// False if it was stopped first.
async fn remove(job: &Job, mvcc: &Mvcc, stop: &AtomicBool) -> Result<bool, BackendError> {
    let counts = mvcc.counts();
    let started = Instant::now();
    let mut compaction = Compaction::resume(&*job.backend, job.finished, job.target)?;
    // A compaction that a start resumes begins before the pace is set.
    let pace = || mvcc.shared.compaction_pace.get().copied().unwrap_or_default();
    compaction.step_records = pace().step_records.unwrap_or(COMPACTION_STEP_RECORDS);
    failpoint::pass(Point::CompactionBeforeFirstStep);
    while let Some(worked) = timed_step(&mut compaction, &*job.backend, counts)? {
        failpoint::pass(Point::CompactionAfterStep);
        compaction.step_records = pace().step_records.unwrap_or(COMPACTION_STEP_RECORDS);
        let rest = pace().shortest_pause.unwrap_or_default().max(worked);
        if !sleep_unless_stopped(pause(started.elapsed(), rest), stop).await {
            return Ok(false);
        }
    }
    failpoint::pass(Point::CompactionAfterLastStep);
    counts.compaction_ended(started.elapsed(), compaction.removed);
    tracing::info!(revision = job.target, took = ?started.elapsed(), "finished scheduled compaction");
    Ok(true)
}

/// Returns false as soon as the store stops: `--compaction-sleep-interval` may be long.
async fn sleep_unless_stopped(mut left: Duration, stop: &AtomicBool) -> bool {
    while !stop.load(Ordering::Relaxed) {
        host::nap(left.min(COMPACTION_RETRY_LOOK)).await;
        left = left.saturating_sub(COMPACTION_RETRY_LOOK);
        if left.is_zero() {
            return true;
        }
    }
    false
}

/// How long it took; `None` if it was the last.
fn timed_step(
    compaction: &mut Compaction,
    backend: &dyn Backend,
    counts: &Counts,
) -> Result<Option<Duration>, BackendError> {
    let began = Instant::now();
    let done = compaction.step(backend)?;
    let worked = began.elapsed();
    counts.compaction_step_ms.observe(worked.as_secs_f64() * 1000.0);
    Ok((!done).then_some(worked))
}

/// The first steps run without a pause: a small compaction is done at once. A large one works half of the time.
fn pause(running: Duration, rest: Duration) -> Duration {
    if running < COMPACTION_PAUSE { Duration::ZERO } else { rest }
}

#[cfg(test)]
#[path = "compaction_test.rs"]
mod tests;
