//! Asks whether a node exists that some pod is bound to. The finding keeps the time when the node was first missed.

use std::fmt;

use async_trait::async_trait;
use balsa_client::ObjectKey;
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::ask::{Answer, Outside, Question};
use balsa_controller_runtime::reconcile::world::findings::Existence;
use balsa_controller_runtime::target::{Target, address};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Node;

pub struct NodeExists(pub String);

#[async_trait]
impl Question for NodeExists {
    async fn ask(self: Box<Self>, outside: &dyn Outside, world: &World, at: Timestamp) -> Answer {
        let node = Target::named::<Node>(ObjectKey::new("", &self.0), "");
        let exists = outside.find(&address(&node, "")).await?.is_some();
        world.findings.set_node(&self.0, Existence { exists, at });
        Ok(vec![Action::PlanAgain])
    }
}

impl fmt::Display for NodeExists {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "look up Node {}", self.0)
    }
}
