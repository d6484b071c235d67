//! Every bound of the controllers and the scheduler, with its unit and reason.

use std::time::Duration;

/// Changes on their way from the feeds to the driver. A full channel slows the watch down, it loses nothing.
pub const CHANGES_QUEUED: usize = 4096;

/// Requests of one batch of creates or deletes in flight. More would only queue in the apiserver.
pub const REQUESTS_IN_FLIGHT: usize = 64;

/// First batch of a slow start; each next is twice as large. One request finds out cheaply that a quota is used up.
pub const SLOW_START_FIRST: usize = 1;

/// Pods that one plan of a replica set or daemon set creates or deletes (stock: BurstReplicas).
pub const BURST_REPLICAS: usize = 500;

/// Addresses of one slice that mirrors hand-written Endpoints (stock: the same).
pub const MIRRORED_ADDRESSES: usize = 1000;

/// Addresses in one Endpoints object (stock: the same). EndpointSlices have all of them.
pub const ENDPOINTS_ADDRESSES: usize = 1000;

/// Pause before an ended daemon pod is replaced a second time; it doubles each time (stock: 1 second to 15 minutes).
pub const DAEMON_BACKOFF_FIRST: Duration = Duration::from_secs(1);
pub const DAEMON_BACKOFF_MAX: Duration = Duration::from_secs(900);

/// Wait for a table to show an object that the apiserver has.
pub const CACHE_CATCH_UP: Duration = Duration::from_secs(5);

/// Lifetime of a controller's token: the shortest that `--service-account-max-token-expiration` can impose.
pub const ACCOUNT_TOKEN_LIFETIME: Duration = Duration::from_secs(3600);

/// Bounds of the pause before a signing request that RBAC did not permit is reviewed again.
pub const APPROVAL_RETRY_MIN: Duration = Duration::from_secs(1);
pub const APPROVAL_RETRY_MAX: Duration = Duration::from_secs(300);

/// Reviews of tokens, and of permissions, that the secure port caches. It has a handful of scrapers.
pub const REVIEWS_CACHED: usize = 1024;

/// Streams of one HTTP/2 connection to the secure port, unless a flag says otherwise.
pub const STREAMS_PER_CONNECTION: u32 = 1000;

/// Bounds of the periods that flags set: no loop spins, and no sum with the present time overflows.
pub const PERIOD_MIN: Duration = Duration::from_millis(100);
pub const PERIOD_MAX: Duration = Duration::from_secs(200 * 365 * 24 * 3600);

/// Ended pods of a job that its status names at once (stock: MaxUncountedPods): some 20 kB of uids.
pub const JOB_PODS_NOTED: usize = 500;

/// Pause of a job after its first failed pod; it doubles with each one after it (stock: 10 seconds to 10 minutes).
pub const JOB_BACKOFF_FIRST: Duration = Duration::from_secs(10);
pub const JOB_BACKOFF_MAX: Duration = Duration::from_secs(600);

/// Longest wait for the World to show what the actions of one plan wrote. Reached only when a watch is down for that long.
pub const OWN_WRITE_WAIT: Duration = Duration::from_secs(60);

/// Event notes waiting for the recorder. Notes above it are dropped: they inform, nothing depends on them.
pub const NOTES_QUEUED: usize = 1024;

/// Tasks that write events, each with such a queue. One alone would lose most events of a scheduler under load.
pub const NOTE_WRITERS: usize = 32;

/// Distinct notes remembered for counting repeats (stock: 4096 in the correlator's cache).
pub const NOTES_REMEMBERED: usize = 4096;

/// Objects deleted at once when a namespace is emptied.
pub const NAMESPACE_DELETES_IN_FLIGHT: usize = 32;

/// Owners that the garbage collector has asked for, and remembers (stock: 500 that are absent).
pub const OWNERS_REMEMBERED: usize = 4096;

/// Owners remembered for one uid: more than one is a mistake of whoever wrote the references.
pub const OWNERS_OF_ONE_UID: usize = 16;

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

/// A client of the health port that has sent no request by then is dropped.
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

pub use balsa_base::listener::ACCEPT_RETRY;

/// Shortest pause before a key is looked at again because its plan asked for it. A plan that always asks for no pause
/// would keep a processor busy.
pub const LOOK_AGAIN_MIN: Duration = Duration::from_millis(10);

/// Plans of one key that may write in a row before it rests. A rollout of some hundred pods needs as many; two clients that
/// undo each other's writes never end.
pub const WRITES_WITHOUT_REST: u32 = 100;

/// Rest after each plan above that, once for every [`WRITES_WITHOUT_REST`] plans; changes are taken in together meanwhile.
pub const REST_STEP: Duration = Duration::from_millis(100);

/// Longest of these rests: a key in dispute is written once a second.
pub const REST_MAX: Duration = Duration::from_secs(1);

/// Pause before this process stands for election again. Work that ends at once must not make it an endless loop.
pub const LEAD_AGAIN_WAIT: Duration = Duration::from_secs(1);

/// Rows of a packed table that stay decoded beside its largest read. They cover the workloads that are changing.
pub const DECODED_ROWS: usize = 256;
