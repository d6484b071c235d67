//! Confirms with the apiserver what a table says, before a step that cannot be undone.

use std::fmt;

use async_trait::async_trait;
use balsa_client::Error;
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Status;

use crate::limits::CACHE_CATCH_UP;
use crate::reconcile::world::World;
use crate::reconcile::world::action::Action;
use crate::reconcile::world::ask::{Answer, Outside, Question};
use crate::target::{Target, address};

/// Runs `then` only if the object does not exist. A target without a uid stands for any object of its name.
pub struct IfGone {
    pub target: Target,
    pub then: Vec<Action>,
}

/// Ends the plan with a conflict if the object is gone, replaced or being deleted.
pub struct StillAlive(pub Target);

#[async_trait]
impl Question for IfGone {
    async fn ask(self: Box<Self>, outside: &dyn Outside, _: &World, _: Timestamp) -> Answer {
        let uid = &self.target.uid;
        let found = outside.find(&address(&self.target, "")).await?;
        let exists = found.is_some_and(|found| uid.is_empty() || found["metadata"]["uid"] == *uid);
        Ok(if exists { vec![Action::LookAgain { after: CACHE_CATCH_UP }] } else { self.then })
    }
}

#[async_trait]
impl Question for StillAlive {
    async fn ask(self: Box<Self>, outside: &dyn Outside, _: &World, _: Timestamp) -> Answer {
        let found = outside.object(&address(&self.0, "")).await?;
        if found["metadata"]["uid"] == self.0.uid && found["metadata"]["deletionTimestamp"].is_null() {
            return Ok(Vec::new());
        }
        let (reason, message) = (Some("Conflict".to_owned()), Some("it has just been deleted".to_owned()));
        Err(Error::Api(Box::new(Status { reason, message, ..Status::default() })))
    }
}

impl fmt::Display for IfGone {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "confirm that {} is gone", self.target)
    }
}

impl fmt::Display for StillAlive {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "confirm that {} is alive", self.0)
    }
}
