//! Bounds of object fields, with unit and reason.

pub(super) use balsa_machinery::names::{LABEL_BYTES, SUBDOMAIN_BYTES};

/// Data of one ConfigMap or Secret: etcd's request limit (1.5 MiB) less room for metadata.
pub(super) const DATA_BYTES: usize = 1024 * 1024;
/// CronJobs append `-<minutes>`: eleven bytes of the 63 a Job's pods may have.
pub(super) const CRON_JOB_NAME_BYTES: usize = 52;
/// Addresses in one endpoint of a slice.
pub(super) const ENDPOINT_ADDRESSES: usize = 100;
/// Endpoints of one slice.
pub(super) const SLICE_ENDPOINTS: usize = 1000;
/// Ports of one slice.
pub(super) const SLICE_PORTS: usize = 20000;
/// One day, the longest stickiness of a service client.
pub(super) const AFFINITY_SECONDS: i64 = 86400;
/// User classes stay below the two system classes.
pub(super) const USER_PRIORITY: i64 = 1_000_000_000;
/// An event's note.
pub(super) const NOTE_BYTES: usize = 1024;

/// An event's action, reason and reporting instance.
pub(super) const EVENT_WORD_BYTES: usize = 128;
/// Zones, and nodes, in the hints of one endpoint.
pub(super) const ENDPOINT_HINTS: usize = 8;
