//! Defines the metrics with etcd's names, labels and buckets, so that its dashboards work.
//!
//! Events are counted in the fields here, in [`crate::mvcc::counts`] and in [`crate::watch::counts`]. Readings of the state are
//! taken when the page is requested.

pub(crate) mod health_checks;
pub mod peers;
pub(crate) mod process;
pub(crate) mod recent;

pub use balsa_base::metrics::{instrument, page};
pub use health_checks::HealthChecks;
pub use instrument::{Counter, Gauge, Histogram};
pub use page::Page;
pub use peers::PeerMetrics;

use std::time::Duration;

use self::health_checks::{LIVEZ, READYZ};

#[derive(Debug)]
pub struct Metrics {
    pub leader_changes_seen: Counter,
    pub proposals_pending: Gauge,
    pub proposals_failed: Counter,
    pub read_indexes_failed: Counter,
    pub read_indexes_slow: Counter,
    pub health_success: Counter,
    pub health_failures: Counter,
    pub livez: HealthChecks,
    pub readyz: HealthChecks,
    pub slow_apply: Counter,
    pub leases_expired: Counter,
    pub promotions: Counter,
    pub defragmentations: Gauge,
    pub defragment_seconds: Histogram,
    /// The time to make a file for `Maintenance.Snapshot`.
    pub snapshot_file_seconds: Histogram,
    pub hash_seconds: Histogram,
    pub hash_kv_seconds: Histogram,
    pub range_seconds: RangeSeconds,
    pub log: LogMetrics,
    pub installs: InstallMetrics,
    pub peers: PeerMetrics,
}

/// The metrics of the raft log.
#[derive(Debug, Clone)]
pub struct LogMetrics {
    pub fsync_seconds: Histogram,
    pub written_bytes: Counter,
}

impl Default for LogMetrics {
    fn default() -> Self {
        LogMetrics { fsync_seconds: disk_seconds(), written_bytes: Counter::default() }
    }
}

/// The metrics of snapshots that a leader sends to this member.
#[derive(Debug, Clone)]
pub struct InstallMetrics {
    pub under_way: Gauge,
    pub fsync_seconds: Histogram,
    pub save_seconds: Histogram,
}

/// The durations of ranges, without the read barrier.
#[derive(Debug, Clone)]
pub struct RangeSeconds {
    pub succeeded: Histogram,
    pub failed: Histogram,
}

impl RangeSeconds {
    pub fn observe(&self, well: bool, took: Duration) {
        let histogram = if well { &self.succeeded } else { &self.failed };
        histogram.observe(took.as_secs_f64());
    }
}

impl Default for Metrics {
    fn default() -> Self {
        Self::new()
    }
}

/// From 1 ms up, as etcd has it for whatever waits for the disk.
pub fn disk_seconds() -> Histogram {
    Histogram::exponential(0.001, 2.0, 14)
}

impl Metrics {
    pub fn new() -> Self {
        let request_seconds = || Histogram::exponential(0.0001, 2.0, 20);
        let hash_seconds = || Histogram::exponential(0.01, 2.0, 15);
        Metrics {
            leader_changes_seen: Counter::default(),
            proposals_pending: Gauge::default(),
            proposals_failed: Counter::default(),
            read_indexes_failed: Counter::default(),
            read_indexes_slow: Counter::default(),
            health_success: Counter::default(),
            health_failures: Counter::default(),
            livez: HealthChecks::new("livez", LIVEZ),
            readyz: HealthChecks::new("readyz", READYZ),
            slow_apply: Counter::default(),
            leases_expired: Counter::default(),
            promotions: Counter::default(),
            defragmentations: Gauge::default(),
            defragment_seconds: Histogram::exponential(0.1, 2.0, 13),
            snapshot_file_seconds: Histogram::exponential(0.01, 2.0, 17),
            hash_seconds: hash_seconds(),
            hash_kv_seconds: hash_seconds(),
            range_seconds: RangeSeconds { succeeded: request_seconds(), failed: request_seconds() },
            log: LogMetrics::default(),
            installs: InstallMetrics {
                under_way: Gauge::default(),
                fsync_seconds: disk_seconds(),
                save_seconds: Histogram::exponential(0.1, 2.0, 10),
            },
            peers: PeerMetrics::default(),
        }
    }
}
