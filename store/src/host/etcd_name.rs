//! Two habits of etcd that the store adopts when its process is called `etcd`. `balsa store` leaves them out, because they cost time.
//!
//! - Every compaction is hashed, so `HashKV` at the compact revision returns what it did before.
//! - For five seconds after the start, the other members do not count as healthy in a membership change.

use std::sync::OnceLock;
use std::time::{Duration, Instant};

/// etcd's `HealthInterval`.
const SETTLING: Duration = Duration::from_secs(5);

static STARTED: OnceLock<Instant> = OnceLock::new();

/// Call it before the member starts.
pub fn adopt() {
    STARTED.get_or_init(Instant::now);
}

pub(crate) fn is_adopted() -> bool {
    STARTED.get().is_some()
}

pub(crate) fn is_settling() -> bool {
    STARTED.get().is_some_and(|started| started.elapsed() < SETTLING)
}
