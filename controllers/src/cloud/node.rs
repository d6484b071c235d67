//! cloud-node: gives a node its addresses, provider id and labels, and then removes the taint that kept pods away.

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use balsa_client::ObjectKey;
use balsa_controller_runtime::node::{addresses, has_taint, provided_ips, taints};
use balsa_controller_runtime::object::{key_of, label, name_of};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::action::{Action, Severity};
use balsa_controller_runtime::reconcile::world::ask::{Answer, Outside, Question};
use balsa_controller_runtime::reconcile::world::provider::Instance;
use balsa_controller_runtime::reconcile::world::{Change, World};
use balsa_controller_runtime::target::Target;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Node, NodeAddress};
use serde_json::json;

use super::polled;

pub const CONTROLLER: Controller =
    Controller { name: "cloud-node-controller", workers: 1, keys: &keys, plan: &plan };

const UNINITIALIZED: &str = "node.cloudprovider.kubernetes.io/uninitialized";

/// An answer holds only for the `--node-ip` that the node had when the provider was asked.
#[derive(Clone)]
struct Described {
    provided_ips: Vec<String>,
    instance: Instance,
}

struct Describe(Arc<Node>);

pub fn keys(_: &World, change: &Change) -> Vec<ObjectKey> {
    let Change::Node(delta) = change else { return Vec::new() };
    delta.new.iter().map(|node| key_of(&node.metadata)).collect()
}

fn provider_id(node: &Node) -> Option<&str> {
    node.spec.as_ref()?.provider_id.as_deref().filter(|id| !id.is_empty())
}

fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let Some(node) = world.nodes.find(key) else { return Vec::new() };
    let provided = provided_ips(&node);
    if !has_taint(&node, UNINITIALIZED) && provider_id(&node).is_none() && provided.is_empty() {
        return Vec::new();
    }
    let known = polled::recall::<Described>(world, &node, world.settings.cloud.address_period, now);
    match known.filter(|(known, _)| known.provided_ips == provided) {
        Some((known, look_again)) => next_step(world, &node, known, look_again),
        None => vec![Action::ask(Describe(node))],
    }
}

fn next_step(world: &World, node: &Node, known: Described, look_again: Action) -> Vec<Action> {
    match wanted_addresses(node, &known) {
        Err(message) => {
            let note = Action::note_once(world, node, Severity::Warning, "InvalidNodeIP", message);
            note.into_iter().chain([look_again]).collect()
        }
        Ok(wanted) if wanted != addresses(node) => {
            let patch = json!({ "status": { "addresses": wanted } });
            vec![Action::Patch { target: Target::exactly(node), subresource: "status", patch }]
        }
        Ok(_) if has_taint(node, UNINITIALIZED) => initialize(node, known.instance),
        Ok(_) => vec![look_again],
    }
}

/// The provider's addresses, with those of `--node-ip` first. The node keeps its host name unless the provider has one.
fn wanted_addresses(node: &Node, known: &Described) -> Result<Vec<NodeAddress>, String> {
    let mut wanted = known.instance.addresses.clone();
    if wanted.is_empty() {
        return Ok(addresses(node).to_vec());
    }
    if let Some(ip) = known.provided_ips.iter().find(|ip| wanted.iter().all(|one| one.address != **ip)) {
        return Err(format!(
            "The provider does not know {ip} as an address of this machine: correct --node-ip"
        ));
    }
    wanted.sort_by_key(|one| !known.provided_ips.contains(&one.address));
    if wanted.iter().all(|one| one.type_ != "Hostname") {
        wanted.extend(addresses(node).iter().filter(|one| one.type_ == "Hostname").cloned());
    }
    Ok(wanted)
}

fn initialize(node: &Node, mut instance: Instance) -> Vec<Action> {
    instance.labels.retain(|name, _| label(&node.metadata, name).is_none());
    let taints: Vec<_> = taints(node).iter().filter(|taint| taint.key != UNINITIALIZED).collect();
    let patch = json!({
        "metadata": { "labels": instance.labels },
        "spec": { "providerID": provider_id(node).unwrap_or(&instance.provider_id), "taints": taints },
    });
    let note = Action::note(node, Severity::Normal, "Synced", "Node synced successfully".to_owned());
    vec![Action::patch(node, patch), note]
}

#[async_trait]
impl Question for Describe {
    async fn ask(self: Box<Self>, outside: &dyn Outside, world: &World, now: Timestamp) -> Answer {
        let instance = world.settings.cloud.provider.instance(outside, &self.0).await?;
        let described = Described { provided_ips: provided_ips(&self.0), instance };
        let mut actions = vec![polled::remember(&self.0, described.clone(), now)];
        let look_again = Action::LookAgain { after: world.settings.cloud.address_period };
        actions.extend(next_step(world, &self.0, described, look_again));
        Ok(actions)
    }
}

impl fmt::Display for Describe {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "ask the provider to describe {}", name_of(&self.0.metadata))
    }
}
