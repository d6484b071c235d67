//! Repeats an attempt until it succeeds, or for a limited time.

use std::time::Duration;

use anyhow::Result;
use balsa_base::backoff::{Backoff, jittered};
use balsa_base::poll::Poll;
use tokio::time::Instant;

const STEADY_PAUSE: Duration = Duration::from_millis(500);
const BACKOFF: Backoff = Backoff { first: Duration::from_millis(50), longest: Duration::from_secs(1) };
/// A shorter wait is normal during a start.
const QUIET: Duration = Duration::from_secs(3);
const REMINDER_INTERVAL: Duration = Duration::from_secs(30);

/// Repeats `attempt` until it succeeds. The caller ends the wait by dropping the future.
pub async fn until_done<T, F: Future<Output = Result<T>>>(what: &str, attempt: impl Fn() -> F) -> T {
    let (mut pause, mut tell_at) = (BACKOFF.first, Instant::now() + QUIET);
    loop {
        match attempt().await {
            Ok(done) => return done,
            Err(error) if Instant::now() >= tell_at => {
                tracing::warn!("waiting for {what}: {error:#}");
                tell_at = Instant::now() + REMINDER_INTERVAL;
            }
            Err(_) => {}
        }
        tokio::time::sleep(jittered(pause)).await;
        pause = BACKOFF.after(pause);
    }
}

/// Returns the last error once `timeout` has passed. It never cancels an attempt, so each needs its own deadline.
pub async fn retry<T>(timeout: Duration, attempt: impl AsyncFn() -> Result<T>) -> Result<T> {
    Poll { interval: STEADY_PAUSE, timeout }.until(attempt).await
}
