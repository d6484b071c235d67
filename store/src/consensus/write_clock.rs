//! Measures the writes of the raft log, to tell a slow disk from a hanging one.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::limits::SLOW_SYNC_SAMPLES;
use crate::metrics::recent::Recent;

/// Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct WriteClock(Arc<Mutex<Times>>);

#[derive(Debug, Default)]
struct Times {
    began: Option<Instant>,
    recent: Recent<SLOW_SYNC_SAMPLES>,
    vote: Option<VoteSync>,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct VoteSync {
    pub ended: Instant,
    pub took: Duration,
}

/// The write is under way for as long as this lives.
#[derive(Debug)]
pub struct Writing<'a>(&'a WriteClock);

impl WriteClock {
    pub fn begin(&self) -> Writing<'_> {
        self.0.lock().began = Some(Instant::now());
        Writing(self)
    }

    /// `None` while nothing is written.
    pub fn elapsed(&self) -> Option<Duration> {
        self.0.lock().began.map(|began| began.elapsed())
    }

    pub(super) fn recent(&self) -> Recent<SLOW_SYNC_SAMPLES> {
        self.0.lock().recent
    }

    pub(super) fn note_vote(&self, took: Duration) {
        self.0.lock().vote = Some(VoteSync { ended: Instant::now(), took });
    }

    pub(super) fn last_vote(&self) -> Option<VoteSync> {
        self.0.lock().vote
    }
}

impl Drop for Writing<'_> {
    fn drop(&mut self) {
        let mut times = self.0.0.lock();
        if let Some(began) = times.began.take() {
            times.recent.push(began.elapsed());
        }
    }
}
