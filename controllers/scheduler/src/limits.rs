//! Defines every bound of the scheduler, with its unit and reason.

use std::time::Duration;

/// Changes on their way from the watches. A full channel slows a watch down and loses nothing. It is also the most
/// that is taken in between two turns, so a flood of changes cannot stop scheduling.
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

/// Decisions follow each other for this long before their writes start, so that these share packets and wake-ups.
pub const TURN: Duration = Duration::from_millis(2);

/// CEL cost units of CELScore for all nodes of one decision: about 0.1 seconds.
pub const SCORE_COST: i64 = 1_000_000;

/// Devices in the allocation of one claim (the API's limit).
pub const DEVICES_PER_CLAIM: usize = 32;

/// Devices that are allocated for one pod. The search recurses once for each.
pub const DEVICES_PER_POD: usize = 512;

/// Pods that one claim can be reserved for (the API's limit).
pub const CONSUMERS_PER_CLAIM: usize = 256;

/// Alternatives in `firstAvailable` (the API's limit).
pub const ALTERNATIVES_PER_REQUEST: i64 = 8;

/// Devices that the search tries on the first node that is hard: some 20 ms. Each node on which it gives up halves the
/// number, down to the least, so that an impossible claim costs little even with thousands of nodes.
pub const SEARCH_STEPS: usize = 200_000;
pub const SEARCH_STEPS_LEAST: usize = 1000;

/// Compiled device selectors that are kept, and the results that each device remembers.
pub const SELECTORS_CACHED: usize = 256;
pub const VERDICTS_PER_DEVICE: usize = 32;

/// Tries of a claim's write that meets conflicts, and the pause between them.
pub const CLAIM_WRITE_TRIES: usize = 8;
pub const CLAIM_WRITE_PAUSE: Duration = Duration::from_millis(10);

/// Passes over the members of a gang. A further pass serves those whose affinity needs a member that came after them.
pub const GANG_PASSES: usize = 3;

/// The pause after a failed discovery.
pub(crate) const DISCOVERY_RETRY: Duration = Duration::from_millis(500);
