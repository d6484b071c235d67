//! The wall clock of pod workers and their tokens.

use jiff::Timestamp;

#[cfg(not(test))]
pub fn now() -> Timestamp {
    Timestamp::now()
}

#[cfg(test)]
thread_local! {
    static START: std::cell::Cell<(Timestamp, tokio::time::Instant)> = (Timestamp::now(), tokio::time::Instant::now()).into();
}

/// Follows tokio's clock. A test that pauses it would otherwise see back-offs end at the speed of its machine.
#[cfg(test)]
pub fn now() -> Timestamp {
    let (time, instant) = START.get();
    time + instant.elapsed()
}

#[cfg(test)]
pub fn set_back(by: std::time::Duration) {
    let (time, instant) = START.get();
    START.set((time - by, instant));
}
