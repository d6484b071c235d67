//! `disk_rollback` and `disk_wipe`: a member returns without data that it had acknowledged, and nobody tells its cluster.

use std::collections::BTreeSet;
use std::process::Command;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};

use super::Arena;
use super::kill::{kill_all, start_stopped};
use super::member_replace::wipe;
use crate::process;

const COPY: &str = "older";

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DiskLoss {
    DiskRollback,
    DiskWipe,
}

impl DiskLoss {
    pub(super) fn what(self, names: &str) -> String {
        match self {
            Self::DiskRollback => format!("the disk of {names} is copied, and later goes back to that copy"),
            Self::DiskWipe => format!("{names} is stopped, and later starts on an empty disk"),
        }
    }

    pub(super) fn inject(
        self,
        members: &[usize],
        arena: &mut dyn Arena,
        held: &BTreeSet<usize>,
    ) -> Result<()> {
        kill_all(arena, members)?;
        let mut folders = members.iter().map(|member| arena.data_dir(*member));
        if self == Self::DiskWipe {
            return folders.try_for_each(|folder| wipe(&folder));
        }
        for folder in folders {
            let copy = folder.with_extension(COPY);
            wipe(&copy)?;
            process::run(Command::new("cp").arg("-r").args([&folder, &copy]))?;
        }
        start_stopped(arena, members, held)
    }

    pub(super) fn undo(self, members: &[usize], arena: &mut dyn Arena, held: &BTreeSet<usize>) -> Result<()> {
        kill_all(arena, members)?;
        for &member in members {
            let folder = arena.data_dir(member);
            let copy = folder.with_extension(COPY);
            match self {
                Self::DiskWipe => arena.set_joining(member),
                Self::DiskRollback if copy.try_exists()? => {
                    wipe(&folder)?;
                    std::fs::rename(&copy, &folder)
                        .with_context(|| format!("put {} back", copy.display()))?;
                }
                // An overlapping rollback has used the copy.
                Self::DiskRollback => {}
            }
        }
        start_stopped(arena, members, held)
    }
}
