//! The bounds and intervals of the manifests folder.

use std::time::Duration;

use balsa_base::backoff::Backoff;

/// Files are read only after the folder has not changed for this long.
pub const SETTLE: Duration = Duration::from_secs(1);
/// Pruning waits longer, so that a file that is deleted and written again keeps its objects.
pub const PRUNE_DELAY: Duration = Duration::from_secs(10);
/// How often the objects are checked for changes in the cluster.
pub const RESYNC: Duration = Duration::from_secs(30);
pub const RETRY: Backoff = Backoff { first: Duration::from_secs(1), longest: RESYNC };
/// A controller may write an object's status between the read and the write.
pub const CONFLICT_TRIES: usize = 5;
/// The CRDs of the Prometheus operator, among the largest manifests, have about 4 MiB.
pub const FILE_BYTES: u64 = 16 << 20;
/// All files are in memory during a round.
pub const FOLDER_BYTES: u64 = 64 << 20;
/// Counts files of all types, and subfolders.
pub const ENTRIES: usize = 10_000;
/// Also ends a loop of symbolic links.
pub const DEPTH: usize = 8;
/// Each object costs one request per round.
pub const OBJECTS: usize = 10_000;
/// Keys and values of one file.
pub const YAML_NODES: usize = 1_000_000;
/// Digests that an object's annotation remembers, at 19 bytes each.
pub const SUPERSEDED: usize = 8;
/// Removing fewer files at once is an ordinary change, even if they are all that the folder has.
pub const MANY_FILES: usize = 3;
/// A machine's whole report must fit in 32 KiB.
pub const REPORTED_ERRORS: usize = 5;
pub const REPORTED_OBJECTS: usize = 10;
pub const REPORTED_CHARS: usize = 400;
