//! Defines every bound of the runtime, with its unit and reason.

use std::time::Duration;

/// Requests of one batch of creates or deletes in flight. More would only queue in the apiserver.
pub const REQUESTS_IN_FLIGHT: usize = 64;

/// First batch of a slow start; each next is twice as large. One request finds out cheaply that a quota is used up.
pub const SLOW_START_FIRST: usize = 1;

/// Wait for a table to show an object that the apiserver has.
pub const CACHE_CATCH_UP: Duration = Duration::from_secs(5);

/// Lifetime of a controller's token: the shortest that `--service-account-max-token-expiration` can impose.
pub const ACCOUNT_TOKEN_LIFETIME: Duration = Duration::from_secs(3600);

/// Reviews of tokens, and of permissions, that the secure port caches. It has a handful of scrapers.
pub const REVIEWS_CACHED: usize = 1024;

/// Streams of one HTTP/2 connection to the secure port, unless a flag says otherwise.
pub const STREAMS_PER_CONNECTION: u32 = 1000;

/// Bounds of the periods that flags set: no loop spins, and no sum with the present time overflows.
pub const PERIOD_MIN: Duration = Duration::from_millis(100);

pub const PERIOD_MAX: Duration = Duration::from_secs(200 * 365 * 24 * 3600);

/// Longest wait for the World to show what the actions of one plan wrote. Reached only when a watch is down for that long.
pub const OWN_WRITE_WAIT: Duration = Duration::from_secs(60);

/// Event notes waiting for the recorder. Notes above it are dropped: they inform, nothing depends on them.
pub const NOTES_QUEUED: usize = 1024;

/// Tasks that write events, each with such a queue. One alone would lose most events of a scheduler under load.
pub const NOTE_WRITERS: usize = 32;

/// Distinct notes remembered for counting repeats (stock: 4096 in the correlator's cache).
pub const NOTES_REMEMBERED: usize = 4096;

/// Owners that the garbage collector has asked for, and remembers (stock: 500 that are absent).
pub const OWNERS_REMEMBERED: usize = 4096;

/// Owners remembered for one uid: more than one is a mistake of whoever wrote the references.
pub const OWNERS_OF_ONE_UID: usize = 16;

/// A client of the health port that has sent no request by then is dropped.
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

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
