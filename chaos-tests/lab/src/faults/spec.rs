//! Describes a fault as a scenario or `./dev lab fault` gives it, and chooses its victims when it strikes.

use std::time::Duration;

use anyhow::{Result, ensure};
use balsa_faults::Effect;
use balsa_faults::link_shape::LinkShape;
use balsa_workloads::duration;
use clap::Subcommand;
use rand::RngExt;
use rand::rngs::StdRng;
use serde::Deserialize;

use super::certificate_expiry::CertificateExpiry;
use super::clock_step::ClockStep;
use super::corrupt::Corrupt;
use super::disk_loss::DiskLoss;
use super::disk_trouble::DiskTrouble;
use super::kill::Kill;
use super::member_replace::MemberReplace;
use super::move_leader::MoveLeader;
use super::partition::Partition;
use super::pause::Pause;
use super::power::{Loss, Power};
use super::target::Chosen;
use super::upgrade::Upgrade;
use super::{Arena, Fault, Part, Target};
use crate::Release;
use crate::disk::{Survivors, Trouble};
use crate::topology::Role;

pub(crate) const TARGET_HELP: &str = "Machines such as m1,w1; a component such as m1/store; or leader, follower, one (a random store member), \
    minority, majority, worker, apiserver or all";

/// The first line of each is its help on the command line.
#[derive(Clone, Debug, Deserialize, Subcommand)]
#[serde(tag = "verb", rename_all = "snake_case", deny_unknown_fields)]
pub enum FaultSpec {
    /// Partition the network between machines; clients still reach both sides
    Partition {
        #[serde(default)]
        #[arg(value_parser = target, help = TARGET_HELP)]
        target: Target,
        /// Which traffic to block
        #[serde(default)]
        #[arg(long, value_enum, default_value_t = LinkShape::Full)]
        shape: LinkShape,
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
    /// Drop a share of the packets between machines
    Loss {
        #[serde(default)]
        #[arg(value_parser = target, help = TARGET_HELP)]
        target: Target,
        /// Which traffic to strike
        #[serde(default = "one_way")]
        #[arg(long, value_enum, default_value_t = one_way())]
        shape: LinkShape,
        /// The share to drop, in percent and with the sign
        #[arg(long, value_parser = balsa_faults::percent)]
        #[serde(deserialize_with = "percent")]
        packets: f64,
    },
    /// Delay the packets between machines
    Delay {
        #[serde(default)]
        #[arg(value_parser = target, help = TARGET_HELP)]
        target: Target,
        /// Which traffic to strike
        #[serde(default = "one_way")]
        #[arg(long, value_enum, default_value_t = one_way())]
        shape: LinkShape,
        /// Delay added to each packet
        #[arg(long, value_parser = duration::parse)]
        #[serde(deserialize_with = "duration::deserialize")]
        latency: Duration,
        /// The delay varies by up to this
        #[arg(long, value_parser = duration::parse, default_value = "0ms")]
        #[serde(default, deserialize_with = "duration::deserialize")]
        jitter: Duration,
    },
    /// Copy a store member's data; `heal` restarts the member on that copy
    DiskRollback {
        #[serde(default)]
        #[arg(value_parser = target, help = TARGET_HELP)]
        target: Target,
    },
    /// Stop a store member and delete its data; `heal` starts it under its old name
    DiskWipe {
        #[serde(default)]
        #[arg(value_parser = target, help = TARGET_HELP)]
        target: Target,
    },
}

impl FaultSpec {
    /// Chooses who it happens to, now.
    pub fn aim(&self, arena: &dyn Arena, random: &mut StdRng) -> Result<Fault> {
        let verb = self.name();
        ensure!(
            arena.has_disks() || !self.needs_disk(),
            "{verb}: members store in plain folders; give them disks that can do it: `disk: forgetful`, ./dev lab up --disk forgetful"
        );
        ensure!(
            arena.has_older() || !self.needs_older(),
            "{verb}: there is no older program: name one with --older-binary"
        );
        let mut choose = |target: &Target| target.resolve(arena, random);
        Ok(match self {
            Self::Partition { shape, target } => {
                Fault::Partition(Partition::of(*shape, None, arena, choose(target)?.machines))
            }
            Self::Loss { target, shape, packets } => {
                let effect = Effect::Drop { share: *packets };
                Fault::Partition(Partition::of(*shape, Some(effect), arena, choose(target)?.machines))
            }
            Self::Delay { target, shape, latency, jitter } => {
                let effect = Effect::Delay { latency: *latency, jitter: *jitter };
                Fault::Partition(Partition::of(*shape, Some(effect), arena, choose(target)?.machines))
            }
            Self::Kill { target } => Fault::Kill(Kill { parts: choose(target)?.parts }),
            Self::Pause { target } => Fault::Pause(Pause { parts: choose(target)?.parts }),
            Self::RestartAll {} => Fault::Kill(Kill { parts: (0..arena.parts().len()).collect() }),
            Self::PowerOff { target } => {
                Fault::Power(Power { machines: choose(target)?.machines, loss: None })
            }
            Self::PowerCut { target, survivors } => {
                let chosen = choose(target)?;
                members(arena, &chosen, verb)?;
                let loss = Loss { survivors: *survivors, seed: random.random() };
                Fault::Power(Power { machines: chosen.machines, loss: Some(loss) })
            }
            Self::SlowDisk { target, sync_delay, write_delay } => Fault::DiskTrouble(DiskTrouble {
                members: members(arena, &choose(target)?, verb)?,
                trouble: Trouble { sync_delay: *sync_delay, write_delay: *write_delay, ..Trouble::default() },
            }),
            Self::FullDisk { target } => Fault::DiskTrouble(DiskTrouble {
                members: members(arena, &choose(target)?, verb)?,
                trouble: Trouble { full: true, ..Trouble::default() },
            }),
            Self::FailingSync { target } => Fault::DiskTrouble(DiskTrouble {
                members: members(arena, &choose(target)?, verb)?,
                trouble: Trouble { syncs_fail: true, ..Trouble::default() },
            }),
            Self::Corrupt { target } => {
                let members = members(arena, &choose(target)?, verb)?;
                Fault::Corrupt(Corrupt::new(members, random.random()))
            }
            Self::DiskRollback { target } => Fault::Corrupt(Corrupt::losing(
                members(arena, &choose(target)?, verb)?,
                DiskLoss::DiskRollback,
            )),
            Self::DiskWipe { target } => {
                Fault::Corrupt(Corrupt::losing(members(arena, &choose(target)?, verb)?, DiskLoss::DiskWipe))
            }
            Self::ClockStep { target, seconds } => {
                Fault::ClockStep(ClockStep { parts: choose(target)?.parts, seconds: *seconds })
            }
            Self::MemberReplace { target } => {
                Fault::MemberReplace(MemberReplace { members: members(arena, &choose(target)?, verb)? })
            }
            Self::MoveLeader { target } => {
                let mut heir = members(arena, &choose(target)?, verb)?;
                heir.truncate(1);
                Fault::MoveLeader(MoveLeader { heir })
            }
            Self::CertificateExpiry { target } => {
                let shows = |part: &Part| part.is_member() || part.role == Role::Apiserver;
                let parts = those(arena, &choose(target)?, shows);
                ensure!(!parts.is_empty(), "{verb}: neither a member of the store nor an apiserver is there");
                Fault::CertificateExpiry(CertificateExpiry::new(arena, parts))
            }
            Self::Upgrade { target } => Fault::Upgrade(Upgrade {
                members: members(arena, &choose(target)?, verb)?,
                to: Release::Current,
            }),
            Self::Downgrade { target } => Fault::Upgrade(Upgrade {
                members: members(arena, &choose(target)?, verb)?,
                to: Release::Older,
            }),
        })
    }

    pub fn name(&self) -> &'static str {
        match self {
            Self::Partition { .. } => "partition",
            Self::Kill { .. } => "kill",
            Self::Pause { .. } => "pause",
            Self::RestartAll {} => "restart_all",
            Self::PowerOff { .. } => "power_off",
            Self::PowerCut { .. } => "power_cut",
            Self::SlowDisk { .. } => "slow_disk",
            Self::FullDisk { .. } => "full_disk",
            Self::FailingSync { .. } => "failing_sync",
            Self::Corrupt { .. } => "corrupt",
            Self::ClockStep { .. } => "clock_step",
            Self::MemberReplace { .. } => "member_replace",
            Self::MoveLeader { .. } => "move_leader",
            Self::CertificateExpiry { .. } => "certificate_expiry",
            Self::Upgrade { .. } => "upgrade",
            Self::Downgrade { .. } => "downgrade",
            Self::Loss { .. } => "loss",
            Self::Delay { .. } => "delay",
            Self::DiskRollback { .. } => "disk_rollback",
            Self::DiskWipe { .. } => "disk_wipe",
        }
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
            | Self::Loss { target, .. }
            | Self::Delay { target, .. }
            | Self::DiskRollback { target }
            | Self::DiskWipe { target }
            | Self::CertificateExpiry { target } => Some(target),
            Self::RestartAll {} => None,
        }
    }

    /// Whether only a disk of ours can do it.
    pub fn needs_disk(&self) -> bool {
        match self {
            Self::PowerCut { .. }
            | Self::SlowDisk { .. }
            | Self::FullDisk { .. }
            | Self::FailingSync { .. } => true,
            Self::Partition { .. }
            | Self::Kill { .. }
            | Self::Pause { .. }
            | Self::RestartAll {}
            | Self::PowerOff { .. }
            | Self::Corrupt { .. }
            | Self::ClockStep { .. }
            | Self::MemberReplace { .. }
            | Self::MoveLeader { .. }
            | Self::CertificateExpiry { .. }
            | Self::Upgrade { .. }
            | Self::Downgrade { .. }
            | Self::Loss { .. }
            | Self::Delay { .. }
            | Self::DiskRollback { .. }
            | Self::DiskWipe { .. } => false,
        }
    }

    /// Whether it is about two programs.
    pub fn needs_older(&self) -> bool {
        matches!(self, Self::Upgrade { .. } | Self::Downgrade { .. })
    }

    /// Whether it means nothing to a cluster that speaks plain text.
    pub fn needs_tls(&self) -> bool {
        matches!(self, Self::CertificateExpiry { .. })
    }
}

/// Members of the store among the chosen parts.
fn members(arena: &dyn Arena, chosen: &Chosen, verb: &str) -> Result<Vec<usize>> {
    let members = those(arena, chosen, Part::is_member);
    ensure!(!members.is_empty(), "{verb}: no member of the store is there");
    Ok(members)
}

fn those(arena: &dyn Arena, chosen: &Chosen, wanted: impl Fn(&Part) -> bool) -> Vec<usize> {
    let parts = arena.parts();
    chosen.parts.iter().copied().filter(|&part| wanted(&parts[part])).collect()
}

pub(crate) fn follower() -> Target {
    Target::Follower
}

pub(crate) fn target(text: &str) -> Result<Target, String> {
    Target::try_from(text.to_owned())
}

fn one_way() -> LinkShape {
    LinkShape::OneWay
}

pub(crate) fn percent<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<f64, D::Error> {
    let value = serde_json::Value::deserialize(deserializer)?;
    balsa_faults::percent(value.as_str().unwrap_or(&value.to_string())).map_err(serde::de::Error::custom)
}
