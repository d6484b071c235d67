//! The bounds and the timing of experiments.

use std::ops::RangeInclusive;
use std::time::Duration;

/// With these, a status stays far below the size limit of an object.
pub const FAULTS: usize = 32;
pub const EXPECTATIONS: usize = 16;
pub const PODS_PER_FAULT: usize = 100;
pub const MACHINES_PER_FAULT: usize = 100;
pub const VIOLATIONS_PER_PROPERTY: usize = 3;
pub const VIOLATION_CHARS: usize = 2000;
pub const REMARKS_PER_FAULT: usize = 10;
pub const REMARK_CHARS: usize = 400;
/// The length of any text in a spec.
pub const TEXT_CHARS: usize = 4096;
/// Each takes a process or a thread.
pub const STRIKES_PER_NODE: usize = 256;
pub const RUNS_PER_NAMESPACE: usize = 16;
/// The controller advances this many experiments at once.
pub const PARALLEL_RUNS: usize = 16;

/// No duration in an experiment is longer.
pub const DURATION: Duration = Duration::from_hours(6);
/// A machine that is cut off or paused cannot be told to stop.
pub const MACHINE_FAULT: Duration = Duration::from_hours(1);
/// The history of the store's clients is judged in memory.
pub const STORE_CHECK: Duration = Duration::from_mins(10);
pub const LATENCY: Duration = Duration::from_mins(1);
pub const CPU_WORKERS: u32 = 64;
pub const PROBE_TIMES: RangeInclusive<Duration> = Duration::from_millis(20)..=Duration::from_secs(10);
/// The runtime starts several processes for each command.
pub const COMMAND_INTERVAL: Duration = Duration::from_millis(500);
/// Probes of one expectation overlap, so that slow failures count as often as quick successes.
pub const PROBES_IN_FLIGHT: u32 = 50;
pub const RESPONSE_BYTES: usize = 256 << 10;

/// The controller looks at running experiments this often, and not at all while there are none.
pub const TICK: Duration = Duration::from_millis(250);
/// Nodes report this often, and the controller reads the objects of expectations.
pub const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// A node or a controller that is silent for this long is given up. It exceeds a probe's interval plus its timeout.
pub const PATIENCE: Duration = Duration::from_secs(30);
/// A fault that could not start within this time is left out, since it might now overlap with others.
pub const LATENESS: Duration = Duration::from_secs(10);
/// A machine waits this long after its claim, so that the others can claim their Strikes while the store still works.
pub const LEAD: Duration = Duration::from_secs(2);
/// The time after a machine's fault for elections, restarts and new connections.
pub const RECOVERY: Duration = Duration::from_secs(90);
