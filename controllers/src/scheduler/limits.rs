//! Every bound of the scheduler, with its unit and reason.

use std::time::Duration;

/// Changes on their way from the watches. A full channel slows a watch down and loses nothing. It is also the most
/// that is taken in between two decisions, so a flood of changes cannot stop scheduling.
pub const CHANGES_QUEUED: usize = 1024;

/// Bindings and other writes on their way to the apiserver. Decisions pause at this number.
pub const WRITES_IN_FLIGHT: usize = 128;

/// Victims of one preemption that are deleted side by side (stock: 16).
pub const EVICTIONS_IN_FLIGHT: usize = 16;

/// A write that takes longer has failed, and frees its place among those in flight.
pub const WRITE_TIMEOUT: Duration = Duration::from_secs(60);

/// Longest wait that can be configured. It keeps the arithmetic of deadlines from overflowing.
pub const WAIT_MAX: Duration = Duration::from_secs(365 * 24 * 3600);

/// Feasible nodes that are compared whatever `percentageOfNodesToScore` says (stock: the same).
pub const NODES_COMPARED_MIN: usize = 100;

/// Topology keys, and node selectors, whose results for all nodes are cached: 40 kB each at 5,000 nodes.
pub const NODE_VIEWS_CACHED: usize = 256;

/// Larger amounts of a resource count as this one (16 PiB), so that a sum of two, in percent, fits into 63 bits.
pub const AMOUNT_MAX: i64 = 1 << 54;

/// Bytes of the message in a pod's condition and event (stock: the same for events).
pub const MESSAGE_BYTES: usize = 1024;

/// Bytes of the file of `--config`, and of each file that it names.
pub const CONFIG_FILE_BYTES: u64 = 1 << 20;

/// Bytes of an extender's answer, which may repeat 5,000 nodes of 12 kB each.
pub const EXTENDER_ANSWER_BYTES: usize = 64 << 20;

/// Time for a call of an extender that has no `httpTimeout` (stock: the same).
pub const EXTENDER_TIMEOUT: Duration = Duration::from_secs(5);

/// Connections to one extender that stay open between calls.
pub const EXTENDER_IDLE_CONNECTIONS: usize = 16;

/// While kinds are still not listed at the start, the log names them this often.
pub const SYNC_PATIENCE: Duration = Duration::from_secs(30);
