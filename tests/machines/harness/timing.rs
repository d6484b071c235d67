//! Waits for conditions, and measures how long clients go without an answer.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

use anyhow::Result;
pub use balsa_lab::wait::timed;

/// Only an overloaded machine needs this long.
pub const PATIENCE: Duration = Duration::from_secs(180);
/// The pause between two attempts. Most of them start a kubectl, which competes with the cluster for processors.
const PAUSE: Duration = Duration::from_millis(200);

/// Repeats `attempt` until it succeeds.
pub fn until<T>(what: &str, attempt: impl FnMut() -> Result<T>) -> Result<T> {
    balsa_lab::wait::poll(PAUSE, what, PATIENCE, attempt)
}

/// Repeats `request` while `disturb` runs, and returns the longest time between two successes.
/// The request must also succeed before and after the disturbance.
pub fn longest_gap<T>(
    mut request: impl FnMut() -> Result<T> + Send,
    disturb: impl FnOnce() -> Result<()>,
) -> Result<Duration> {
    until("the client's first request succeeds", &mut request)?;
    std::thread::scope(|scope| {
        let (running, ended) = mpsc::sync_channel::<()>(0);
        let client = scope.spawn(move || {
            let (mut longest, mut last) = (Duration::ZERO, Instant::now());
            while ended.recv_timeout(PAUSE) == Err(RecvTimeoutError::Timeout) {
                if request().is_ok() {
                    (longest, last) = (longest.max(last.elapsed()), Instant::now());
                }
            }
            (request, longest, last)
        });
        disturb()?;
        drop(running);
        let (request, longest, last) = client.join().expect("the client does not panic");
        until("the client's last request succeeds", request)?;
        Ok(longest.max(last.elapsed()))
    })
}
