//! Reserves the moment at which a node may lose its pods: the nodes of a zone take turns.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::ask::{Answer, Outside, Question};
use balsa_controller_runtime::reconcile::world::{UNREADY, World};
use jiff::Timestamp;

use super::taints::driven_off_at;
use super::zones::zone_of;

#[derive(Debug, PartialEq)]
pub struct NextTurn {
    pub zone: String,
    pub uid: String,
    pub pause: Duration,
}

#[async_trait]
impl Question for NextTurn {
    async fn ask(self: Box<Self>, _: &dyn Outside, world: &World, now: Timestamp) -> Answer {
        // A restart forgets the turns. The taints tell when the last one was used, so a crash loop does not raise the rate.
        let lost = world.nodes.by_index(UNREADY, "");
        let last =
            lost.iter().filter_map(|node| driven_off_at(node).filter(|_| zone_of(node) == self.zone)).max();
        let free =
            last.map_or(now, |last| last.min(now).saturating_add(self.pause).unwrap_or(Timestamp::MAX));
        world.findings.give_turn(&self.zone, &self.uid, self.pause, free.max(now));
        Ok(vec![Action::PlanAgain])
    }
}

impl fmt::Display for NextTurn {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "look up turn in zone \"{}\", one each {:?}", self.zone, self.pause)
    }
}
