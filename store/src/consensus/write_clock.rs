//! Measures how long the current write of the raft log has taken.
//!
//! [`super::log_writer`] sets the clock, and [`super::hand_over`] reads it to detect a hanging disk.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct WriteClock(Arc<Mutex<Option<Instant>>>);

/// The write is under way for as long as this lives.
#[derive(Debug)]
pub struct Writing<'a>(&'a WriteClock);

impl WriteClock {
    pub fn begin(&self) -> Writing<'_> {
        *self.0.lock() = Some(Instant::now());
        Writing(self)
    }

    /// `None` while nothing is written.
    pub fn elapsed(&self) -> Option<Duration> {
        self.0.lock().map(|began| began.elapsed())
    }
}

impl Drop for Writing<'_> {
    fn drop(&mut self) {
        *self.0.0.lock() = None;
    }
}
