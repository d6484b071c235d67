//! cloud-node-lifecycle: taints a node whose machine is switched off, and deletes one whose machine is gone.
//!
//! Only nodes that are not Ready are asked about. Each write follows from a fresh answer, and fails if the node has changed.

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use balsa_client::ObjectKey;
use balsa_controller_runtime::node::{has_taint, is_ready, taints};
use balsa_controller_runtime::object::{is_deleting, name_of};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::reconcile::world::action::{Action, Severity};
use balsa_controller_runtime::reconcile::world::ask::{Answer, Outside, Question};
use balsa_controller_runtime::reconcile::world::provider::Power;
use balsa_machinery::taint::NO_SCHEDULE;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Node, Taint};
use serde_json::json;

use super::node::keys;
use super::polled;

pub const CONTROLLER: Controller =
    Controller { name: "cloud-node-lifecycle-controller", workers: 1, keys: &keys, plan: &plan };

const SHUTDOWN: &str = "node.cloudprovider.kubernetes.io/shutdown";

struct CheckPower(Arc<Node>);

fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let Some(node) = world.nodes.find(key).filter(|node| !is_deleting(&node.metadata)) else {
        return Vec::new();
    };
    if is_ready(&node) {
        return has_taint(&node, SHUTDOWN).then(|| set_taint(&node, None)).into_iter().collect();
    }
    match polled::recall::<Power>(world, &node, world.settings.cloud.monitor_period, now) {
        Some((_, look_again)) => vec![look_again],
        None => vec![Action::ask(CheckPower(node))],
    }
}

fn set_taint(node: &Node, shutdown: Option<&Taint>) -> Action {
    let taints: Vec<_> = taints(node).iter().filter(|taint| taint.key != SHUTDOWN).chain(shutdown).collect();
    Action::patch(node, json!({ "spec": { "taints": taints } }))
}

#[async_trait]
impl Question for CheckPower {
    async fn ask(self: Box<Self>, outside: &dyn Outside, world: &World, now: Timestamp) -> Answer {
        let (node, cloud) = (&*self.0, &world.settings.cloud);
        let power = cloud.provider.power(outside, node).await?;
        let remember = polled::remember(node, power, now);
        Ok(match power {
            Power::Gone => {
                let name = name_of(&node.metadata);
                let message = format!("Deleting node {name} because it does not exist in the cloud provider");
                vec![
                    Action::delete_exactly(node),
                    Action::note(node, Severity::Normal, "DeletingNode", message),
                ]
            }
            Power::Off if !has_taint(node, SHUTDOWN) => {
                let taint = Taint { key: SHUTDOWN.into(), effect: NO_SCHEDULE.into(), ..Taint::default() };
                vec![set_taint(node, Some(&taint)), remember]
            }
            Power::Off | Power::MaybeOn => vec![remember, Action::LookAgain { after: cloud.monitor_period }],
        })
    }
}

impl fmt::Display for CheckPower {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "ask the provider whether {} has power", name_of(&self.0.metadata))
    }
}
