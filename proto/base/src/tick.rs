//! Lets periodic checks share their wake-ups. On an idle machine, waking a thread costs more than such a check.

use std::time::{Duration, UNIX_EPOCH};

use tokio::time::{Sleep, sleep};

/// Sleeps until the wall clock is at a multiple of `period`, which must not be zero.
pub fn next(period: Duration) -> Sleep {
    sleep(
        period
            - Duration::from_nanos_u128(
                UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos() % period.as_nanos(),
            ),
    )
}
