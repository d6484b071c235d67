//! Bounds of backups.

use std::time::Duration;

use balsa_base::backoff::Backoff;

/// The pause after a failed backup.
pub const RETRY: Backoff = Backoff { first: Duration::from_secs(4), longest: Duration::from_secs(600) };
/// The schedule reads the wall clock at least this often, because the clock may be set or the machine suspended.
pub const LONGEST_PAUSE: Duration = Duration::from_secs(3600);
/// An unfinished file of this age has no writer any more.
pub const ABANDONED_AFTER: Duration = Duration::from_secs(24 * 3600);
/// The schedule stores at most this many backups in one period that it cannot verify.
pub const UNVERIFIED_PER_PERIOD: usize = 3;
/// The names that a machine remembers of such backups. Older ones count as any other.
pub const UNVERIFIED_NAMES: usize = 1000;

/// A member that runs tells its status in milliseconds.
pub const STORE_STATUS: Duration = Duration::from_secs(10);
/// The longest silence in a snapshot stream. A member reads its whole state before it sends the first chunk.
pub const SNAPSHOT_SILENCE: Duration = Duration::from_secs(600);

/// Keys and settings are held in memory. They are a dozen files of a few kilobytes.
pub const SMALL_FILES: usize = 64;
pub const SMALL_FILE_BYTES: u64 = 1 << 20;
/// Eight times the largest quota that etcd recommends.
pub const SNAPSHOT_BYTES: u64 = 64 << 30;

/// One part is in memory at a time. S3 wants at least 5 MiB a part, and at most `S3_PARTS` of them.
pub const S3_PART_BYTES: usize = 8 << 20;
pub const S3_PARTS: u16 = 10_000;
const _: () = assert!(S3_PART_BYTES as u64 * S3_PARTS as u64 > SNAPSHOT_BYTES);
/// A listing has up to 1,000 names a page.
pub const S3_PAGES: usize = 100;
/// Enough for one part at 0.6 Mbit/s.
pub const S3_CALL: Duration = Duration::from_secs(120);
/// With these pauses and their jitter, the attempts of a call span 16 to 32 seconds.
pub const S3_ATTEMPTS: u32 = 8;
pub const S3_RETRY: Backoff = Backoff { first: Duration::from_millis(250), longest: Duration::from_secs(20) };
/// No attempt begins after this time, so a server that never answers gets three.
pub const S3_PATIENCE: Duration = Duration::from_secs(300);
/// Amazon redirects a request once.
pub const S3_REDIRECTS: usize = 4;
/// Covers one attempt, and clocks that differ.
pub const S3_SIGNATURE: Duration = Duration::from_secs(900);
