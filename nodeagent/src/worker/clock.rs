//! The wall clock of pod workers.

use jiff::Timestamp;

#[cfg(not(test))]
pub(super) fn now() -> Timestamp {
    Timestamp::now()
}

/// Follows tokio's clock. A test that pauses it would otherwise see back-offs end at the speed of its machine.
#[cfg(test)]
pub(super) fn now() -> Timestamp {
    thread_local! {
        static START: (Timestamp, tokio::time::Instant) = (Timestamp::now(), tokio::time::Instant::now());
    }
    START.with(|(time, instant)| *time + instant.elapsed())
}
