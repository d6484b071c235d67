//! Confirms with the apiserver that a cached object is current, before a write to another object that depends on it.

use std::fmt;

use async_trait::async_trait;
use jiff::Timestamp;

use crate::limits::CACHE_CATCH_UP;
use crate::reconcile::world::World;
use crate::reconcile::world::action::Action;
use crate::reconcile::world::ask::{Answer, Outside, Question};
use crate::target::{Target, address};

/// Runs `then` only if the object is still at the target's revision.
pub struct IfUnchanged {
    pub target: Target,
    pub then: Vec<Action>,
}

#[async_trait]
impl Question for IfUnchanged {
    async fn ask(self: Box<Self>, outside: &dyn Outside, _: &World, _: Timestamp) -> Answer {
        let found = outside.find(&address(&self.target, "")).await?;
        let revision = self.target.revision.to_string();
        let is_same = found.is_some_and(|found| found["metadata"]["resourceVersion"] == revision);
        Ok(if is_same { self.then } else { vec![Action::LookAgain { after: CACHE_CATCH_UP }] })
    }
}

impl fmt::Display for IfUnchanged {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "confirm that {} is unchanged", self.target)
    }
}
