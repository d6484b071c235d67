//! Reserves the moment at which a node may lose its pods: the nodes of a zone take turns.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use jiff::Timestamp;

use crate::action::Action;
use crate::ask::{Answer, Outside, Question};
use crate::world::World;

#[derive(Debug, PartialEq)]
pub struct NextTurn {
    pub zone: String,
    pub uid: String,
    pub pause: Duration,
}

#[async_trait]
impl Question for NextTurn {
    async fn ask(self: Box<Self>, _: &dyn Outside, world: &World, now: Timestamp) -> Answer {
        world.findings.give_turn(&self.zone, &self.uid, self.pause, now);
        Ok(vec![Action::PlanAgain])
    }
}

impl fmt::Display for NextTurn {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "look up turn in zone \"{}\", one each {:?}", self.zone, self.pause)
    }
}
