//! Repeats an attempt for a limited time.

use std::time::{Duration, Instant};

use anyhow::Result;

const PAUSE: Duration = Duration::from_millis(500);

/// Returns the last error once `timeout` has passed. It never cancels an attempt, so each needs its own deadline.
pub async fn retry<T>(timeout: Duration, attempt: impl AsyncFn() -> Result<T>) -> Result<T> {
    let began = Instant::now();
    loop {
        match attempt().await {
            Err(_) if began.elapsed() < timeout => tokio::time::sleep(PAUSE).await,
            outcome => return outcome,
        }
    }
}
