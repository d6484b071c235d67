//! Released programs could give some settings only to their whole process. These reach the members that start from a [`Config`].

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use crate::config::{CompactionPace, Config, Settings};

/// etcd's `HealthInterval`.
const ETCD_SETTLE_TIME: Duration = Duration::from_secs(5);

static PACE: OnceLock<CompactionPace> = OnceLock::new();
static HAS_ETCD_NAME: AtomicBool = AtomicBool::new(false);

/// Sets the records of a compaction's step and the shortest pause, for members that start afterwards. Zero keeps a default.
pub fn set_pace(records: usize, pause: Duration) {
    PACE.get_or_init(|| CompactionPace {
        step_records: (records > 0).then_some(records),
        shortest_pause: Some(pause),
    });
}

pub mod etcd_name {
    /// Members that start afterwards behave as with `--hash-compactions --reconfig-settle-time=5s`.
    pub fn adopt() {
        super::HAS_ETCD_NAME.store(true, super::Ordering::Relaxed);
    }
}

pub(super) fn settings(config: Config) -> Settings {
    let mut settings = Settings::new(config);
    settings.compaction_pace = PACE.get().copied().unwrap_or_default();
    if HAS_ETCD_NAME.load(Ordering::Relaxed) {
        settings.hash_compactions = true;
        settings.reconfig_settle_time = ETCD_SETTLE_TIME;
    }
    settings
}
