//! What a scenario's line or `./dev lab fault` says: a verb, its words, and a target that is chosen when it strikes.

use std::time::Duration;

use anyhow::{Result, ensure};
use balsa_workloads::duration;
use clap::Subcommand;
use rand::RngExt;
use rand::rngs::StdRng;
use serde::Deserialize;

use super::certificate_expiry::CertificateExpiry;
use super::clock_step::ClockStep;
use super::corrupt::Corrupt;
use super::disk_trouble::DiskTrouble;
use super::kill::Kill;
use super::member_replace::MemberReplace;
use super::move_leader::MoveLeader;
use super::partition::{Partition, Shape};
use super::pause::Pause;
use super::power::{Loss, Power};
use super::target::Chosen;
use super::upgrade::Upgrade;
use super::{Arena, Fault, Part, Target};
use crate::Release;
use crate::disk::{Survivors, Trouble};
use crate::topology::Role;

pub(super) const TARGET_HELP: &str = "Machines such as m1,w1; a component such as m1/store; or leader, follower, one (a random store member), \
    minority, majority, worker, apiserver or all";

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
                Fault::Partition(Partition::new(*shape, arena, choose(target)?.machines))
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
        }
    }

    /// What it strikes; none if that is everything.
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
            | Self::Downgrade { .. } => false,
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

fn follower() -> Target {
    Target::Follower
}

pub(super) fn target(text: &str) -> Result<Target, String> {
    Target::try_from(text.to_owned())
}
