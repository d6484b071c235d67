//! The released verbs of faults, which `FaultSpec` succeeds.

use std::time::Duration;

use anyhow::Result;
use balsa_faults::shape::Shape;
use balsa_workloads::duration;
use clap::Subcommand;
use rand::rngs::StdRng;
use serde::Deserialize;

use crate::disk::Survivors;
use crate::faults::spec::{FaultSpec, TARGET_HELP, follower, target};
use crate::faults::{Arena, Fault, Target};

/// The first line of each is its help on the command line.
#[derive(Clone, Debug, Deserialize, Subcommand)]
#[serde(tag = "verb", rename_all = "snake_case", deny_unknown_fields)]
pub enum Verb {
    /// Partition the network between machines; clients still reach both sides
    Partition {
        #[serde(default)]
        #[arg(value_parser = target, help = TARGET_HELP)]
        target: Target,
        /// Which traffic to block
        #[serde(default)]
        #[arg(long, value_enum, default_value_t = Shape::Full)]
        shape: Shape,
    },
    /// Kill components with SIGKILL; containers keep running
    Kill {
        #[serde(default)]
        #[arg(value_parser = target, help = TARGET_HELP)]
        target: Target,
    },
    /// Freeze components with SIGSTOP
    Pause {
        #[serde(default)]
        #[arg(value_parser = target, help = TARGET_HELP)]
        target: Target,
    },
    /// Kill every component at once with SIGKILL; `heal` starts them again
    RestartAll {},
    /// Kill every process on a machine, including containers, and keep its data
    PowerOff {
        #[serde(default)]
        #[arg(value_parser = target, help = TARGET_HELP)]
        target: Target,
    },
    /// Power a machine off and discard the store's unsynced writes (needs --disk forgetful)
    PowerCut {
        #[serde(default)]
        #[arg(value_parser = target, help = TARGET_HELP)]
        target: Target,
        /// How much unsynced data survives
        #[serde(default)]
        #[arg(long, value_enum, default_value_t = Survivors::Nothing)]
        survivors: Survivors,
    },
    /// Delay a store member's syncs and writes (needs --disk forgetful)
    SlowDisk {
        #[serde(default)]
        #[arg(value_parser = target, help = TARGET_HELP)]
        target: Target,
        /// Delay added to each sync
        #[serde(deserialize_with = "duration::deserialize")]
        #[arg(long, value_parser = duration::parse, default_value = "200ms")]
        sync_delay: Duration,
        /// Delay added to each write
        #[serde(default, deserialize_with = "duration::deserialize")]
        #[arg(long, value_parser = duration::parse, default_value = "0ms")]
        write_delay: Duration,
    },
    /// Make a store member's disk run out of space (needs --disk forgetful)
    FullDisk {
        #[serde(default)]
        #[arg(value_parser = target, help = TARGET_HELP)]
        target: Target,
    },
    /// Make a store member's syncs fail with an I/O error (needs --disk forgetful)
    FailingSync {
        #[serde(default)]
        #[arg(value_parser = target, help = TARGET_HELP)]
        target: Target,
    },
    /// Stop a store member and corrupt one of its files
    Corrupt {
        #[serde(default)]
        #[arg(value_parser = target, help = TARGET_HELP)]
        target: Target,
    },
    /// Step the wall clock of running components
    ClockStep {
        #[serde(default)]
        #[arg(value_parser = target, help = TARGET_HELP)]
        target: Target,
        /// Size of the step; a negative number sets the clock back
        #[arg(long, allow_hyphen_values = true, default_value_t = 3600)]
        seconds: i32,
    },
    /// Remove a store member and wipe its data; `heal` adds it as a new member
    MemberReplace {
        #[serde(default)]
        #[arg(value_parser = target, help = TARGET_HELP)]
        target: Target,
    },
    /// Transfer the store's leadership to the target, or to the first of several
    MoveLeader {
        #[serde(default = "follower")]
        #[arg(value_parser = target, help = TARGET_HELP, default_value = "follower")]
        target: Target,
    },
    /// Make certificates of store members and API servers expire in two seconds; `heal` renews them without a restart
    CertificateExpiry {
        #[serde(default)]
        #[arg(value_parser = target, help = TARGET_HELP)]
        target: Target,
    },
    /// Stop a store member; healing starts it with the binary under test (needs `chaos lab --older-binary`)
    Upgrade {
        #[serde(default)]
        #[arg(value_parser = target, help = TARGET_HELP)]
        target: Target,
    },
    /// Stop a store member; healing starts it with the older binary (needs `chaos lab --older-binary`)
    Downgrade {
        #[serde(default)]
        #[arg(value_parser = target, help = TARGET_HELP)]
        target: Target,
    },
}

impl Verb {
    /// Chooses the victims.
    pub fn aim(&self, arena: &dyn Arena, random: &mut StdRng) -> Result<Fault> {
        self.spec().aim(arena, random)
    }

    pub fn name(&self) -> &'static str {
        self.spec().name()
    }

    /// Returns `None` if the fault strikes everything.
    pub fn target(&self) -> Option<&Target> {
        match self {
            Self::Partition { target, .. }
            | Self::Kill { target }
            | Self::Pause { target }
            | Self::PowerOff { target }
            | Self::PowerCut { target, .. }
            | Self::SlowDisk { target, .. }
            | Self::FullDisk { target }
            | Self::FailingSync { target }
            | Self::Corrupt { target }
            | Self::ClockStep { target, .. }
            | Self::MemberReplace { target }
            | Self::MoveLeader { target }
            | Self::Upgrade { target }
            | Self::Downgrade { target }
            | Self::CertificateExpiry { target } => Some(target),
            Self::RestartAll {} => None,
        }
    }

    pub fn needs_disk(&self) -> bool {
        self.spec().needs_disk()
    }

    pub fn needs_older(&self) -> bool {
        self.spec().needs_older()
    }

    pub fn needs_tls(&self) -> bool {
        self.spec().needs_tls()
    }

    fn spec(&self) -> FaultSpec {
        self.clone().into()
    }
}

impl From<Verb> for FaultSpec {
    fn from(verb: Verb) -> Self {
        match verb {
            Verb::Partition { target, shape } => Self::Partition { target, shape: shape.into() },
            Verb::Kill { target } => Self::Kill { target },
            Verb::Pause { target } => Self::Pause { target },
            Verb::RestartAll {} => Self::RestartAll {},
            Verb::PowerOff { target } => Self::PowerOff { target },
            Verb::PowerCut { target, survivors } => Self::PowerCut { target, survivors },
            Verb::SlowDisk { target, sync_delay, write_delay } => {
                Self::SlowDisk { target, sync_delay, write_delay }
            }
            Verb::FullDisk { target } => Self::FullDisk { target },
            Verb::FailingSync { target } => Self::FailingSync { target },
            Verb::Corrupt { target } => Self::Corrupt { target },
            Verb::ClockStep { target, seconds } => Self::ClockStep { target, seconds },
            Verb::MemberReplace { target } => Self::MemberReplace { target },
            Verb::MoveLeader { target } => Self::MoveLeader { target },
            Verb::CertificateExpiry { target } => Self::CertificateExpiry { target },
            Verb::Upgrade { target } => Self::Upgrade { target },
            Verb::Downgrade { target } => Self::Downgrade { target },
        }
    }
}

/// A newer verb becomes the nearest released one. `Extras` restores it.
impl From<FaultSpec> for Verb {
    fn from(spec: FaultSpec) -> Self {
        match spec {
            FaultSpec::Partition { target, shape }
            | FaultSpec::Loss { target, shape, .. }
            | FaultSpec::Delay { target, shape, .. } => Self::Partition { target, shape: shape.into() },
            FaultSpec::Kill { target } => Self::Kill { target },
            FaultSpec::Pause { target } => Self::Pause { target },
            FaultSpec::RestartAll {} => Self::RestartAll {},
            FaultSpec::PowerOff { target } => Self::PowerOff { target },
            FaultSpec::PowerCut { target, survivors } => Self::PowerCut { target, survivors },
            FaultSpec::SlowDisk { target, sync_delay, write_delay } => {
                Self::SlowDisk { target, sync_delay, write_delay }
            }
            FaultSpec::FullDisk { target } => Self::FullDisk { target },
            FaultSpec::FailingSync { target } => Self::FailingSync { target },
            FaultSpec::Corrupt { target }
            | FaultSpec::DiskRollback { target }
            | FaultSpec::DiskWipe { target } => Self::Corrupt { target },
            FaultSpec::ClockStep { target, seconds } => Self::ClockStep { target, seconds },
            FaultSpec::MemberReplace { target } => Self::MemberReplace { target },
            FaultSpec::MoveLeader { target } => Self::MoveLeader { target },
            FaultSpec::CertificateExpiry { target } => Self::CertificateExpiry { target },
            FaultSpec::Upgrade { target } => Self::Upgrade { target },
            FaultSpec::Downgrade { target } => Self::Downgrade { target },
        }
    }
}
