//! Defines the bounds of single controllers, each with its unit and reason.

use std::time::Duration;

pub use crate::compat::limits::*;

/// Changes on their way from the feeds to the driver. A full channel slows the watch down, it loses nothing.
pub const CHANGES_QUEUED: usize = 4096;

/// Pods that one plan of a replica set or daemon set creates or deletes (stock: BurstReplicas).
pub const BURST_REPLICAS: usize = 500;

/// Addresses of one slice that mirrors hand-written Endpoints (stock: the same).
pub const MIRRORED_ADDRESSES: usize = 1000;

/// Addresses in one Endpoints object (stock: the same). EndpointSlices have all of them.
pub const ENDPOINTS_ADDRESSES: usize = 1000;

/// Pause before an ended daemon pod is replaced a second time; it doubles each time (stock: 1 second to 15 minutes).
pub const DAEMON_BACKOFF_FIRST: Duration = Duration::from_secs(1);
pub const DAEMON_BACKOFF_MAX: Duration = Duration::from_secs(900);

/// Bounds of the pause before a signing request that RBAC did not permit is reviewed again.
pub const APPROVAL_RETRY_MIN: Duration = Duration::from_secs(1);
pub const APPROVAL_RETRY_MAX: Duration = Duration::from_secs(300);

/// Ended pods of a job that its status names at once (stock: MaxUncountedPods): some 20 kB of uids.
pub const JOB_PODS_NOTED: usize = 500;

/// Pause of a job after its first failed pod; it doubles with each one after it (stock: 10 seconds to 10 minutes).
pub const JOB_BACKOFF_FIRST: Duration = Duration::from_secs(10);
pub const JOB_BACKOFF_MAX: Duration = Duration::from_secs(600);

/// Objects deleted at once when a namespace is emptied.
pub const NAMESPACE_DELETES_IN_FLIGHT: usize = 32;

/// Wait before the scale of a pod's owner is asked for again when it could not be told.
pub const SCALE_RETRY: Duration = Duration::from_secs(30);

/// Size of `--config`. A file with every field has 5 kB.
pub const CONFIG_FILE_BYTES: u64 = 1 << 20;

/// Kinds against which one admission policy is type checked (stock: the same).
pub const POLICY_KINDS_CHECKED: usize = 10;

/// Number and length of the warnings in a policy's status. Together they stay below the size of a request.
pub const POLICY_WARNINGS: usize = 64;
pub const POLICY_WARNING_CHARACTERS: usize = 4096;

/// Size and depth of a schema with its references resolved; fields beyond are not type checked. A CronJob has about 1,500 nodes.
pub const SCHEMA_NODES: usize = 50_000;
pub const SCHEMA_DEPTH: usize = 48;

/// Pause before the pods are searched again for an unused token that one of them named (stock: the same).
pub const MOUNTED_TOKEN_RECHECK: Duration = Duration::from_secs(24 * 3600);

/// Shortest time between two progress reports of a DeviceTaintRule (stock: the same).
pub const TAINT_RULE_STATUS_SECONDS: i64 = 10;

/// How long a migration waits for its resource to appear in discovery (stock: the same), and how often it asks.
pub const MIGRATION_DISCOVERY_SECONDS: i64 = 60;
pub const MIGRATION_DISCOVERY_RETRY: Duration = Duration::from_secs(5);

/// Rewrites of one migration in flight. It is background work, and must leave room for other clients.
pub const MIGRATION_WRITES_IN_FLIGHT: usize = 8;

/// Length of the server's refusal in a migration's condition, whose message may have 32 kB.
pub const MIGRATION_REFUSAL_CHARACTERS: usize = 4096;

/// SELinux conflicts reported for one pod. All pairs of pods on a volume would be quadratic in events and metric series.
pub const SELINUX_CONFLICTS_OF_POD: usize = 16;
