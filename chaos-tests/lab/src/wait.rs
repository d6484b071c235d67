//! Polls a condition until it holds or a timeout passes.

use std::time::Duration;

use anyhow::{Result, anyhow};
use balsa_base::poll::Poll;

/// Between two looks at a condition. Short, since tests add these up; not shorter, since looks run processes.
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// Looks until `condition` gives a value; on time-out the last refusal is the error's text.
pub fn eventually<T>(what: &str, timeout: Duration, condition: impl FnMut() -> Result<T>) -> Result<T> {
    poll(LOOK_EVERY, what, timeout, condition)
}

/// [`eventually`] with another interval, for a caller that measures the wait.
pub fn poll<T>(
    interval: Duration,
    what: &str,
    timeout: Duration,
    condition: impl FnMut() -> Result<T>,
) -> Result<T> {
    Poll { interval, timeout }
        .block_until(condition)
        .map_err(|error| anyhow!("{what}: not within {timeout:?}: {error:#}"))
}

/// Prints a duration. Load can stretch it, so the limit is asserted only with `BALSA_TIMED=1`.
pub fn timed(what: &str, measured: Duration, limit: Duration) -> Result<()> {
    eprintln!("{what}: {measured:.1?} (limit {limit:?})");
    let asserted = std::env::var_os("BALSA_TIMED").is_some_and(|value| value == "1");
    anyhow::ensure!(!asserted || measured < limit, "{what}: {measured:.1?} is over the limit of {limit:?}");
    Ok(())
}
