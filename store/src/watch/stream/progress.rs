//! Decides when a progress notification may be sent.
//!
//! A notification carries the hub's revision, and takes its place among the events in the inbox. A catch-up reads the state
//! instead, which shows a revision before the hub has handed it out. Notifications therefore wait for the hub:
//!
//! ```text
//! apply    publishes 9 ───────── hands out 8 to many watchers ───────── hands out 9
//! stream      catch-up sends 9      progress request: 8 would go back      answered with 9
//! ```

use tokio::time::Instant;

use super::WatchStream;
use crate::limits::MAX_STREAM_PROGRESS_ANSWERS;

impl WatchStream {
    /// Answered only if every watcher is up to date; else silently not, and the client asks again.
    pub(super) fn request_progress(&mut self) {
        self.is_progress_deferred = false;
        let Some(&(start, _)) = self.starts.last().filter(|_| self.behind.count() == 0) else { return };
        if self.inbox.stream_progress_count() < MAX_STREAM_PROGRESS_ANSWERS
            && self.hub.has_reached(self.read_revision, self.token, &self.inbox)
        {
            self.hub.progress(&self.inbox, None, start);
        } else {
            self.is_progress_deferred = true;
        }
    }

    pub(super) fn tick(&mut self) {
        self.next_tick = Instant::now() + self.tick_interval;
        for (token, entry) in &mut self.watchers {
            if entry.progress_notify && entry.quiet && !self.behind.contains(*token) {
                self.hub.progress(&self.inbox, Some(*token), entry.start_revision.max(self.read_revision));
            }
            entry.quiet = true;
        }
    }
}
