//! Asks for the scale of a pod's owner. A refusal of the apiserver is a finding too: it keeps the pods from eviction.

use std::fmt;

use async_trait::async_trait;
use balsa_client::{Error, ResourceType, SubresourceRef};
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::ask::{Answer, Outside, Question};
use balsa_controller_runtime::reconcile::world::{ScaleFinding, World};
use balsa_controller_runtime::target::OwnerId;
use jiff::Timestamp;

pub struct ScaleOf(pub OwnerId);

#[async_trait]
impl Question for ScaleOf {
    async fn ask(self: Box<Self>, outside: &dyn Outside, world: &World, at: Timestamp) -> Answer {
        let owner = &self.0;
        let replicas = match outside.resource_of(owner.group(), &owner.kind).await? {
            None => {
                Err(format!("no matches for kind \"{}\" in version \"{}\"", owner.kind, owner.api_version))
            }
            Some(ty) => match replicas_of(outside, &ty, owner).await {
                // A failure of the transport says nothing about the owner.
                Err(error) if error.code().is_none() || error.is_unauthorized() => return Err(error),
                Err(error) => Err(error.to_string()),
                Ok(replicas) => replicas,
            },
        };
        world.findings.set_scale(&owner.uid, ScaleFinding { replicas, at });
        Ok(vec![Action::PlanAgain])
    }
}

async fn replicas_of(
    outside: &dyn Outside,
    ty: &ResourceType,
    owner: &OwnerId,
) -> Result<Result<Option<i32>, String>, Error> {
    let object = ty.target(&owner.key.namespace, &owner.key.name);
    match outside.object(&SubresourceRef { subresource: "scale".to_owned(), ..object.clone() }).await {
        Ok(scale) if scale["metadata"]["uid"] != owner.uid => return Ok(Ok(None)),
        Ok(scale) => return Ok(Ok(i32::try_from(scale["spec"]["replicas"].as_i64().unwrap_or(0)).ok())),
        Err(error) if !matches!(error.code(), Some(404 | 405)) => return Err(error),
        Err(_) => {}
    }
    // Either the owner is missing, or its kind has no scale.
    if outside.find(&object).await?.is_none_or(|found| found["metadata"]["uid"] != owner.uid) {
        return Ok(Ok(None));
    }
    let dot = if ty.group.is_empty() { "" } else { "." };
    Ok(Err(format!("{}{dot}{} does not implement the scale subresource", ty.resource, ty.group)))
}

impl fmt::Display for ScaleOf {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "look up scale of {} {}", self.0.kind, self.0.key)
    }
}
