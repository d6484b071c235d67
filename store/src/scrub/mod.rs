//! Reads the whole state, as it was after one entry of the log, on a thread of its own.
//!
//! That finds records which no longer read, and gives a digest that `integrity` compares with those of the other members.

pub(crate) mod digest;

use std::ops::ControlFlow;
use std::sync::mpsc;

use balsa_base::causes::with_causes;
use tokio::time::Instant;

use self::digest::Interrupted;
use crate::backend::Column;
use crate::host::{self, Thread};
use crate::limits::{SCRUB_LONGEST_REST, SCRUB_REST_FACTOR, SCRUB_RESULTS, SCRUB_STEP};
use crate::mvcc::write::Writer;
use crate::mvcc::{Mvcc, codec, load};
use crate::protocol::Scrub;
use crate::protocol::scrub_result::{Outcome, Pending};

/// An error may name a key of any length, and travels in a header.
const ERROR_CHARS: usize = 500;

/// Belongs to apply. Dropping it ends a running scrub.
#[derive(Debug, Default)]
pub(crate) struct Scrubber {
    /// `None` in tools that only replay the log.
    mvcc: Option<Mvcc>,
    requested: Option<Scrub>,
    thread: Option<Thread>,
}

impl Scrubber {
    pub fn enable(&mut self, mvcc: Mvcc) {
        self.mvcc = Some(mvcc);
    }

    pub fn request(&mut self, writer: &mut Writer, scrub: Scrub, unix_ms: i64) {
        writer.batch().put(Column::Meta, load::SCRUB_TIME, codec::i64_value(unix_ms));
        self.requested.get_or_insert(scrub).is_urgent |= scrub.is_urgent;
    }

    pub fn is_requested(&self) -> bool {
        self.requested.is_some()
    }

    /// Call it once the entry is written. It returns when the scrub has its view.
    pub fn start(&mut self, log_index: u64) {
        let Some((Scrub { is_urgent }, mvcc)) = self.requested.take().zip(self.mvcc.clone()) else { return };
        // Otherwise a short interval would keep a slow member from ever finishing one.
        if !is_urgent && mvcc.scrubs().borrow().is_running() {
            return;
        }
        self.cancel();
        mvcc.scrubs().send_modify(|scrubs| {
            scrubs.is_urgent = is_urgent;
            scrubs.has_read_failed = false;
            scrubs.results.insert(log_index, Outcome::Pending(Pending {}));
            if scrubs.results.len() > SCRUB_RESULTS {
                scrubs.results.pop_first();
            }
        });
        let (has_view, wait) = mpsc::sync_channel(1);
        match host::spawn_thread_or_run("scrub", move || run(&mvcc, log_index, &has_view)) {
            Ok(thread) => self.thread = Some(thread),
            Err(error) => {
                tracing::warn!(%error, "the scrub did not start");
                self.cancel();
            }
        }
        // The thread may also have ended without a view.
        let _ = wait.recv();
    }

    /// A snapshot has replaced the state.
    pub fn forget(&mut self) {
        self.cancel();
        if let Some(mvcc) = &self.mvcc {
            mvcc.scrubs().send_replace(Default::default());
        }
    }

    fn cancel(&mut self) {
        let Some(mvcc) = &self.mvcc else { return };
        mvcc.scrubs()
            .send_modify(|scrubs| scrubs.results.retain(|_, result| !matches!(result, Outcome::Pending(_))));
        if let Some(thread) = self.thread.take() {
            thread.join();
        }
    }
}

impl Drop for Scrubber {
    fn drop(&mut self) {
        self.cancel();
    }
}

fn run(mvcc: &Mvcc, log_index: u64, has_view: &mpsc::SyncSender<()>) {
    let version = mvcc.version();
    let mut step_began = Instant::now();
    let mut rest = || {
        let worked = step_began.elapsed();
        if worked >= SCRUB_STEP && !mvcc.scrubs().borrow().is_urgent {
            std::thread::sleep((worked * SCRUB_REST_FACTOR).min(SCRUB_LONGEST_REST));
            step_began = Instant::now();
        }
        if mvcc.scrubs().borrow().is_running() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    };
    let digest = version.backend.read(|view| {
        // Apply waits for this.
        let _ = has_view.send(());
        version.backend.check_files()?;
        Ok(digest::of(view, &version, &mut rest))
    });
    let outcome = match digest {
        Ok(Ok(digest)) => Outcome::Digest(digest),
        Ok(Err(Interrupted::Cancelled)) => return,
        Ok(Err(Interrupted::Unreadable(error))) | Err(error) => {
            Outcome::ReadError(with_causes(&error).chars().take(ERROR_CHARS).collect())
        }
    };
    mvcc.scrubs().send_modify(|scrubs| {
        scrubs.results.entry(log_index).and_modify(|result| *result = outcome);
    });
}
