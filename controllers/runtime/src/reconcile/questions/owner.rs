//! Asks the apiserver whether an owner of any kind exists, since a cached answer may be too old to delete by.

use std::fmt;

use async_trait::async_trait;
use jiff::Timestamp;

use crate::reconcile::world::action::Action;
use crate::reconcile::world::ask::{Answer, Outside, Question};
use crate::reconcile::world::{OwnerFinding, World};
use crate::target::OwnerId;

pub struct OwnerExists(pub OwnerId);

#[async_trait]
impl Question for OwnerExists {
    async fn ask(self: Box<Self>, outside: &dyn Outside, world: &World, at: Timestamp) -> Answer {
        let owner = &self.0;
        let finding = match outside.resource_of(owner.group(), &owner.kind).await? {
            // A kind that is not served now may be served again: nothing is deleted because of it.
            None => OwnerFinding::Present { at },
            Some(ty) if ty.namespaced && owner.key.namespace.is_empty() => OwnerFinding::OutOfReach,
            Some(ty) => {
                let namespace = if ty.namespaced { owner.key.namespace.as_str() } else { "" };
                match outside.find(&ty.target(namespace, &owner.key.name)).await? {
                    Some(found) if found["metadata"]["uid"] == owner.uid => OwnerFinding::Present { at },
                    _ => OwnerFinding::Absent,
                }
            }
        };
        world.findings.set_owner(owner, finding);
        Ok(vec![Action::PlanAgain])
    }
}

impl fmt::Display for OwnerExists {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "look up {} {} {}", self.0.kind, self.0.key, self.0.uid)
    }
}
