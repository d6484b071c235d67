//! `upgrade` and `downgrade`: a member is stopped in order, as an operator does it; undone by starting it again on its data,
//! with the other program.
//!
//! It stays with that program: what is over is the time in which it does not run.

use std::collections::BTreeSet;

use anyhow::Result;
use serde::{Deserialize, Serialize};

use super::kill::start_stopped;
use super::{Act, Arena, Part, part_names};
use crate::Release;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Upgrade {
    pub members: Vec<usize>,
    pub to: Release,
}

impl Act for Upgrade {
    fn what(&self, arena: &dyn Arena) -> String {
        let names = part_names(arena, &self.members);
        match self.to {
            Release::Current => format!("{names} is upgraded"),
            Release::Older => format!("{names} goes back to the older program"),
        }
    }

    fn parts(&self) -> &[usize] {
        &self.members
    }

    fn keeps_down(&self, number: usize, _: &Part) -> bool {
        self.members.contains(&number)
    }

    fn inject(&mut self, arena: &mut dyn Arena, _: &BTreeSet<usize>) -> Result<()> {
        self.members.iter().try_for_each(|&member| arena.exchange(member, self.to))
    }

    fn undo(&mut self, arena: &mut dyn Arena, held: &BTreeSet<usize>) -> Result<()> {
        start_stopped(arena, &self.members, held)
    }
}
