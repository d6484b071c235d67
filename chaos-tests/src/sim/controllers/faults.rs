//! The faults of a seed. Each lasts for a time, and all have ended when the load ends.

use std::fmt;
use std::ops::Range;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use super::cluster::now_ms;
use super::run::{LOAD_MS, Options};

pub const FAULTS: usize = 16;
/// The longest outlasts the minute for which the actor waits for its own writes.
const LASTS_MS: Range<u64> = 2_000..80_000;
const CRASH_MS: Range<u64> = 1..10_000;
/// Kinds that more plans depend on are named more often.
const LAGGING: &[&str] = &[
    "Pod",
    "Pod",
    "Pod",
    "Node",
    "Node",
    "Job",
    "CronJob",
    "Deployment",
    "ReplicaSet",
    "StatefulSet",
    "DaemonSet",
    "ControllerRevision",
    "PersistentVolume",
    "PersistentVolumeClaim",
    "Service",
    "IPAddress",
    "EndpointSlice",
    "Lease",
];

/// The processes are numbered 1 and 2. Without a fault, 1 leads and 2 stands by with warm caches.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Fault {
    TwoLeaders,
    Handover,
    /// The process is gone, and the other one leads. Its requests in flight still arrive.
    Crash(usize),
    /// The watches of one kind stand still. Then they catch up, or list anew.
    Lag(usize, &'static str),
    /// Some requests and some answers are lost.
    Lossy(usize),
    /// Requests take seconds, and overtake each other.
    Slow(usize),
    /// The kubelet of this node reports nothing, while its pods run on.
    Silent(usize),
}

pub struct Schedule {
    /// Each with its number for `--faults`.
    faults: Vec<(usize, Range<u64>, Fault)>,
    /// The longest time that a message takes without a fault.
    pub latency_ms: u64,
}

impl Schedule {
    pub fn of(options: &Options) -> Self {
        let mut random = SmallRng::seed_from_u64(options.seed ^ 0x5eed_fa17);
        let timed = |number| {
            let process = random.random_range(1..=2);
            let fault = match random.random_range(0..20) {
                0..3 => Fault::TwoLeaders,
                3 => Fault::Handover,
                4..6 => Fault::Crash(process),
                6..8 => Fault::Lossy(process),
                8 => Fault::Slow(process),
                9 => Fault::Silent(random.random_range(0..super::nodes::NODES)),
                _ => Fault::Lag(process, LAGGING[random.random_range(0..LAGGING.len())]),
            };
            // Some faults begin at once, since most is created at the start.
            let start = random.random_range(0..LOAD_MS).saturating_sub(LOAD_MS / 10);
            let lasts =
                random.random_range(if matches!(fault, Fault::Crash(_)) { CRASH_MS } else { LASTS_MS });
            (number, start..(start + lasts).min(LOAD_MS), fault)
        };
        let mut faults: Vec<_> = (0..FAULTS).map(timed).collect();
        faults.retain(|(number, ..)| options.faults.as_ref().is_none_or(|kept| kept.contains(number)));
        if options.sabotage.is_some_and(|bug| bug.renames("Pod") || bug.renames("Job")) {
            faults.push((FAULTS, 0..LOAD_MS, Fault::TwoLeaders));
        }
        faults.sort_by_key(|(_, time, _)| time.start);
        Self { faults, latency_ms: random.random_range(2..300) }
    }

    pub fn active(&self) -> impl Iterator<Item = Fault> {
        let now = now_ms();
        self.faults.iter().filter(move |(_, time, _)| time.contains(&now)).map(|(.., fault)| *fault)
    }

    pub fn has(&self, fault: Fault) -> bool {
        self.active().any(|active| active == fault)
    }

    pub fn leads(&self, process: usize) -> bool {
        let elected = if self.has(Fault::Handover) { 2 } else { 1 };
        process == elected || self.has(Fault::TwoLeaders) || self.has(Fault::Crash(elected))
    }

    /// The time until a fault begins or ends.
    pub fn next_change_in_ms(&self) -> Option<u64> {
        let now = now_ms();
        let moments = self.faults.iter().flat_map(|(_, time, _)| [time.start, time.end]);
        moments.filter(|moment| *moment > now).min().map(|moment| moment - now)
    }
}

impl fmt::Display for Schedule {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.faults
            .iter()
            .try_for_each(|(number, time, fault)| writeln!(out, "{number:>4}: {time:?} ms {fault:?}"))
    }
}
