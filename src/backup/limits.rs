//! Bounds of backups.

use std::time::Duration;

use balsa_base::backoff::Backoff;

/// The pause after a failed backup.
pub const RETRY: Backoff = Backoff { first: Duration::from_secs(4), longest: Duration::from_secs(600) };
/// The schedule reads the wall clock at least this often, because the clock may be set or the machine suspended.
pub const LONGEST_PAUSE: Duration = Duration::from_secs(3600);
/// An unfinished file of this age has no writer any more.
pub const ABANDONED_AFTER: Duration = Duration::from_secs(24 * 3600);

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
pub const S3_ATTEMPTS: usize = 3;
pub const S3_RETRY: Duration = Duration::from_millis(200);
/// Covers all attempts of a call, and clocks that differ.
pub const S3_SIGNATURE: Duration = Duration::from_secs(900);
