//! Pauses and bounds of the pod network.

use std::time::Duration;

/// The least pause between two syncs, in which a burst of changes gathers.
pub const SYNC_PAUSE: Duration = Duration::from_millis(20);
/// After a failure, and while the MTU of pods settles.
pub const RETRY: Duration = Duration::from_secs(5);
/// The least pause between two checks that the rules are still there.
pub const RULES_CHECK: Duration = Duration::from_secs(1);
/// One call of the API server, of `wg`, or of a CNI plugin.
pub const CALL: Duration = Duration::from_secs(20);
/// Of each output of such a program.
pub const OUTPUT_BYTES: u64 = 64 * 1024;
