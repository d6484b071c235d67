//! What goes wrong, and when: a list that the seed makes, that can be printed, and of which a part can be kept.

use std::fmt;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

pub use super::network::Closed;
use super::trace::{Place, name};
pub use crate::compat::sim::generate;

/// Faults strike in this part of a run.
pub const FIRST_MS: u64 = 2_500;
pub const LAST_MS: u64 = 11_000;
/// And last for so long.
const LENGTH_MS: std::ops::Range<u64> = 200..3_000;
/// How much slower or faster a clock may run, in millionths. Hardly faster: that would rightly end leases early.
const SLOWER_PPM: i64 = -50_000;
const FASTER_PPM: i64 = 200;
const FAULTS: std::ops::RangeInclusive<usize> = 2..=9;
/// A second change of the members begins within this time after the first, while that is often still under way.
const OVERLAP_MS: std::ops::Range<u64> = 0..100;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Timed {
    pub at_ms: u64,
    pub for_ms: u64,
    pub fault: Fault,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    Member(Place),
    /// Whoever leads when the fault strikes.
    Leader,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The process is killed.
    Kill(Target),
    PowerCut(Target),
    /// All machines at once.
    PowerCutAll,
    /// The process stands still.
    Pause(Target),
    /// Cut off from all others, and from clients too if so.
    Isolate {
        target: Target,
        from_clients: bool,
    },
    /// Nothing goes out of it; what is sent to it arrives.
    Mute(Target),
    /// Nothing comes to it.
    Deaf(Target),
    /// Two members do not hear one another; both hear the rest.
    CutLink(Place, Place),
    Loss {
        percent: u32,
    },
    Delay {
        up_to_ms: u64,
    },
    Duplicates {
        percent: u32,
    },
    SlowDisk(Target),
    /// Syncs do not return.
    HangingDisk(Target),
    FailingSync(Target),
    FullDisk(Target),
    Drift {
        target: Target,
        ppm: i64,
    },
    WallJump {
        target: Target,
        seconds: i64,
    },
    /// Leadership is handed to this member.
    MoveLeader(Place),
    /// It is removed, its disk is wiped, and it joins again as a new member.
    Replace(Place),
}

/// A line of a schedule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    pub at_ms: u64,
    pub for_ms: u64,
    pub action: Action,
}

/// Every fault of the simulator. [`Fault`] is released and exhaustive, so new faults go here.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Action {
    Fault(Fault),
    /// Its peer port is closed to all other members, or to one of them. Its own calls go on.
    ClosePort {
        target: Target,
        how: Closed,
        to_one: bool,
    },
    /// At the end of the fault it stops, and its disk goes back to how it was at the beginning, or is emptied.
    LoseDisk {
        target: Target,
        is_emptied: bool,
    },
}

impl From<Timed> for Entry {
    fn from(Timed { at_ms, for_ms, fault }: Timed) -> Self {
        Self { at_ms, for_ms, action: Action::Fault(fault) }
    }
}

pub(crate) fn only_timed(entries: Vec<Entry>) -> Vec<Timed> {
    let timed = |Entry { at_ms, for_ms, action }| match action {
        Action::Fault(fault) => Some(Timed { at_ms, for_ms, fault }),
        Action::ClosePort { .. } | Action::LoseDisk { .. } => None,
    };
    entries.into_iter().filter_map(timed).collect()
}

/// The whole schedule of a seed.
pub(crate) fn entries(seed: u64, members: usize) -> Vec<Entry> {
    let mut random = SmallRng::seed_from_u64(seed ^ 0x5eed_fa17);
    let count = random.random_range(FAULTS);
    let faults: Vec<Timed> = (0..count)
        .map(|_| Timed {
            at_ms: random.random_range(FIRST_MS..LAST_MS),
            for_ms: random.random_range(LENGTH_MS),
            fault: fault(&mut random, members),
        })
        .collect();
    let overlaps: Vec<_> = faults.iter().filter_map(|first| overlap(&mut random, first, members)).collect();
    let mut schedule: Vec<_> = faults.into_iter().chain(overlaps).map(Entry::from).collect();
    // Drawn last, so that the other faults of older seeds stay what they were.
    schedule.extend(closed_port(&mut random));
    // A removal beside a lost disk can leave a cluster without a majority for good.
    if !schedule.iter().any(|entry| matches!(entry.action, Action::Fault(Fault::Replace(_)))) {
        schedule.extend(lost_disk(&mut random, members));
    }
    schedule.sort_by_key(|entry| entry.at_ms);
    schedule
}

/// Follows half of the removals with another removal or a move of leadership. Chance alone would rarely put them so close.
fn overlap(random: &mut SmallRng, first: &Timed, members: usize) -> Option<Timed> {
    let Fault::Replace(place) = first.fault else { return None };
    let fault = match random.random_range(0..6) {
        0 | 1 => Fault::Replace((place + random.random_range(1..members)) % members),
        2 => Fault::MoveLeader(random.random_range(0..members)),
        _ => return None,
    };
    let at_ms = (first.at_ms + random.random_range(OVERLAP_MS)).min(LAST_MS - 1);
    Some(Timed { at_ms, for_ms: first.for_ms, fault })
}

/// Strikes one run in four. The target is the leader, since a follower behind a closed port is merely deaf.
fn closed_port(random: &mut SmallRng) -> Option<Entry> {
    let how = if random.random_bool(0.5) { Closed::Refusing } else { Closed::Dropping };
    let action = Action::ClosePort { target: Target::Leader, how, to_one: random.random_bool(0.3) };
    let entry = Entry {
        at_ms: random.random_range(FIRST_MS..LAST_MS),
        for_ms: random.random_range(LENGTH_MS),
        action,
    };
    random.random_bool(0.25).then_some(entry)
}

fn lost_disk(random: &mut SmallRng, members: usize) -> Option<Entry> {
    let target = Target::Member(random.random_range(0..members));
    let action = Action::LoseDisk { target, is_emptied: random.random_bool(0.3) };
    let entry = Entry {
        at_ms: random.random_range(FIRST_MS..LAST_MS),
        for_ms: random.random_range(LENGTH_MS),
        action,
    };
    random.random_bool(0.5).then_some(entry)
}

fn fault(random: &mut SmallRng, members: usize) -> Fault {
    let place = random.random_range(0..members);
    let other = (place + random.random_range(1..members)) % members;
    let target = if random.random_bool(0.4) { Target::Leader } else { Target::Member(place) };
    match random.random_range(0..22) {
        0 | 1 => Fault::Kill(target),
        2..=4 => Fault::PowerCut(target),
        5 => Fault::PowerCutAll,
        6 => Fault::Pause(target),
        7 | 8 => Fault::Isolate { target, from_clients: random.random_bool(0.3) },
        9 => Fault::Mute(target),
        10 => Fault::Deaf(target),
        11 => Fault::CutLink(place, other),
        12 => Fault::Loss { percent: random.random_range(1..20) },
        13 => Fault::Delay { up_to_ms: random.random_range(10..250) },
        14 => Fault::Duplicates { percent: random.random_range(5..50) },
        // Told from a slow one without another choice: the schedules of older seeds stay what they were.
        15 if other == 0 => Fault::HangingDisk(target),
        15 => Fault::SlowDisk(target),
        16 => Fault::FailingSync(target),
        17 => Fault::FullDisk(target),
        18 => Fault::Drift { target, ppm: random.random_range(SLOWER_PPM..FASTER_PPM) },
        19 => Fault::WallJump { target, seconds: random.random_range(-7200..7200) },
        20 => Fault::MoveLeader(place),
        _ => Fault::Replace(place),
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Target::Member(place) => f.write_str(&name(*place)),
            Target::Leader => f.write_str("the leader"),
        }
    }
}

impl fmt::Display for Timed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Entry::from(self.clone()).fmt(f)
    }
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (at_ms, for_ms) = (self.at_ms, self.for_ms);
        write!(f, "{:>2}.{:03} s, {for_ms} ms: {}", at_ms / 1000, at_ms % 1000, self.action)
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Action::Fault(fault) => fault.fmt(f),
            Action::LoseDisk { target, is_emptied: true } => {
                write!(f, "the disk of {target} is emptied afterwards")
            }
            Action::LoseDisk { target, is_emptied: false } => {
                write!(f, "the disk of {target} goes back afterwards")
            }
            Action::ClosePort { target, how, to_one } => {
                let effect = match how {
                    Closed::Refusing => "refuses",
                    Closed::Dropping => "drops the packets of",
                };
                let callers = if *to_one { "one member" } else { "all members" };
                write!(f, "the peer port of {target} {effect} {callers}")
            }
        }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Fault::Kill(target) => write!(f, "kill {target}"),
            Fault::PowerCut(target) => write!(f, "cut the power of {target}"),
            Fault::PowerCutAll => write!(f, "cut the power of all members"),
            Fault::Pause(target) => write!(f, "pause {target}"),
            Fault::Isolate { target, from_clients: true } => {
                write!(f, "cut {target} off from members and clients")
            }
            Fault::Isolate { target, from_clients: false } => write!(f, "cut {target} off from members"),
            Fault::Mute(target) => write!(f, "nothing gets out of {target}"),
            Fault::Deaf(target) => write!(f, "nothing gets to {target}"),
            Fault::CutLink(one, two) => write!(f, "cut the link between {} and {}", name(*one), name(*two)),
            Fault::Loss { percent } => write!(f, "{percent} % of calls break"),
            Fault::Delay { up_to_ms } => write!(f, "packets take up to {up_to_ms} ms"),
            Fault::Duplicates { percent } => write!(f, "{percent} % of lone messages arrive twice"),
            Fault::HangingDisk(target) => write!(f, "the disk of {target} hangs"),
            Fault::SlowDisk(target) => write!(f, "the disk of {target} is slow"),
            Fault::FailingSync(target) => write!(f, "the next sync of {target} fails"),
            Fault::FullDisk(target) => write!(f, "the disk of {target} is full"),
            Fault::Drift { target, ppm } => write!(f, "the clock of {target} drifts by {ppm} ppm"),
            Fault::WallJump { target, seconds } => {
                write!(f, "the wall clock of {target} jumps by {seconds} s")
            }
            Fault::MoveLeader(place) => write!(f, "leadership goes to {}", name(*place)),
            Fault::Replace(place) => write!(f, "{} is removed and joins anew", name(*place)),
        }
    }
}
