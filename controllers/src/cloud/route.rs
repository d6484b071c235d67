//! node-route: decides which pod ranges are routed, gives them to the provider, and sets each node's `NetworkUnavailable`.
//!
//! There is one key for all nodes, because ranges must not overlap. A node that has its route keeps it against a newcomer.

use std::collections::BTreeMap;
use std::fmt;
use std::net::Ipv4Addr;
use std::sync::Arc;

use async_trait::async_trait;
use balsa_client::ObjectKey;
use balsa_controller_runtime::node::addresses;
use balsa_controller_runtime::object::{api_time, created_at, name_of};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::action::{Action, Severity};
use balsa_controller_runtime::reconcile::world::ask::{Answer, Outside, Question};
use balsa_controller_runtime::reconcile::world::provider::{Refusals, Route};
use balsa_controller_runtime::reconcile::world::{Change, World};
use balsa_controller_runtime::target::Target;
use ipnet::Ipv4Net;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Node, NodeCondition};
use serde_json::json;

use super::polled;

pub const CONTROLLER: Controller =
    Controller { name: "node-route-controller", workers: 1, keys: &keys, plan: &plan };

const UNAVAILABLE: &str = "NetworkUnavailable";

struct WantedRoutes {
    routes: Vec<Route>,
    /// The nodes that no provider could route.
    refusals: Refusals,
}

fn keys(_: &World, change: &Change) -> Vec<ObjectKey> {
    let Change::Node(delta) = change else { return Vec::new() };
    let facts = |node: &Arc<Node>| (pod_range(node), gateway(node), condition(node).cloned());
    let matters = delta.old.as_ref().map(facts) != delta.new.as_ref().map(facts);
    matters.then(|| ObjectKey::new("", "routes")).into_iter().collect()
}

fn plan(world: &World, _: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let cloud = &world.settings.cloud;
    let Some(cluster) = cloud.routed_cidr else { return Vec::new() };
    let wanted = wanted_routes(world.nodes.list(), cluster);
    let known = polled::recall::<(Vec<Route>, Refusals)>(world, &all_nodes(), cloud.route_period, now);
    match known.filter(|((routes, _), _)| *routes == wanted.routes) {
        Some(((_, refused), look_again)) => {
            wanted.reports(world, refused, now).into_iter().chain([look_again]).collect()
        }
        None => vec![Action::ask(wanted)],
    }
}

impl WantedRoutes {
    /// Brings the nodes' conditions up to date. `refused` is the provider's answer.
    fn reports(self, world: &World, mut refused: Refusals, now: Timestamp) -> Vec<Action> {
        refused.extend(self.refusals);
        let routed = self.routes.iter().map(|route| &route.node).filter(|name| !refused.contains_key(*name));
        let nodes = routed.chain(refused.keys()).filter_map(|name| world.nodes.get("", name));
        nodes.flat_map(|node| report(&node, refused.get(name_of(&node.metadata)), now)).collect()
    }
}

fn wanted_routes(mut nodes: Vec<Arc<Node>>, cluster: Ipv4Net) -> WantedRoutes {
    let is_routed = |node: &Node| condition(node).is_some_and(|condition| condition.status == "False");
    nodes.sort_by_key(|node| (!is_routed(node), created_at(&node.metadata)));
    let (mut routes, mut refusals) = (BTreeMap::new(), Refusals::new());
    for node in &nodes {
        let Some(destination) = pod_range(node) else { continue };
        match route_to(node, destination, cluster, &routes) {
            Ok(route) => _ = routes.insert(destination.network(), route),
            Err(why) => _ = refusals.insert(name_of(&node.metadata).to_owned(), why),
        }
    }
    WantedRoutes { routes: routes.into_values().collect(), refusals }
}

/// `taken` holds disjoint routes by their first address.
fn route_to(
    node: &Node,
    destination: Ipv4Net,
    cluster: Ipv4Net,
    taken: &BTreeMap<Ipv4Addr, Route>,
) -> Result<Route, String> {
    const REMEDY: &str = "delete the Node, so that it registers again and gets another range";
    if !cluster.contains(&destination) {
        return Err(format!("Pod range {destination} is outside --cluster-cidr {cluster}: {REMEDY}"));
    }
    if let Some((_, other)) = taken.range(..=destination.broadcast()).next_back()
        && other.destination.broadcast() >= destination.network()
    {
        return Err(format!("Pod range {destination} overlaps that of {}: {REMEDY}", other.node));
    }
    let gateway = gateway(node).ok_or("The node has no IPv4 InternalIP: give it one with --node-ip")?;
    Ok(Route { node: name_of(&node.metadata).to_owned(), destination, gateway })
}

fn report(node: &Node, refusal: Option<&String>, now: Timestamp) -> Vec<Action> {
    let (status, reason, message) = match refusal {
        Some(why) => ("True", "NoRouteCreated", why.as_str()),
        None => ("False", "RouteCreated", "RouteController created a route"),
    };
    let unchanged = condition(node).filter(|old| old.status == status);
    // A network plugin may report an available network in its own words.
    if unchanged.is_some_and(|old| refusal.is_none() || old.message.as_ref() == refusal) {
        return Vec::new();
    }
    let new = NodeCondition {
        type_: UNAVAILABLE.to_owned(),
        status: status.to_owned(),
        reason: Some(reason.to_owned()),
        message: Some(message.to_owned()),
        last_heartbeat_time: None,
        last_transition_time: unchanged.map_or(Some(api_time(now)), |old| old.last_transition_time.clone()),
    };
    let all: Vec<_> = conditions(node).filter(|one| one.type_ != UNAVAILABLE).chain([&new]).collect();
    let patch = json!({ "status": { "conditions": all } });
    let write = Action::Patch { target: Target::exactly(node), subresource: "status", patch };
    let note = refusal.map(|why| Action::note(node, Severity::Warning, "FailedToCreateRoute", why.clone()));
    [write].into_iter().chain(note).collect()
}

fn pod_range(node: &Node) -> Option<Ipv4Net> {
    let spec = node.spec.as_ref()?;
    spec.pod_cidrs.iter().flatten().chain(&spec.pod_cidr).find_map(|text| text.parse().ok())
}

fn gateway(node: &Node) -> Option<Ipv4Addr> {
    addresses(node).iter().filter(|one| one.type_ == "InternalIP").find_map(|one| one.address.parse().ok())
}

fn conditions(node: &Node) -> impl Iterator<Item = &NodeCondition> {
    node.status.iter().flat_map(|status| status.conditions.iter().flatten())
}

fn condition(node: &Node) -> Option<&NodeCondition> {
    conditions(node).find(|condition| condition.type_ == UNAVAILABLE)
}

/// Memory is kept by uid. The routes belong to no single node, so they are kept under a uid that no object has.
fn all_nodes() -> Node {
    let mut node = Node::default();
    node.metadata.uid = Some(CONTROLLER.name.to_owned());
    node
}

#[async_trait]
impl Question for WantedRoutes {
    async fn ask(self: Box<Self>, outside: &dyn Outside, world: &World, now: Timestamp) -> Answer {
        let refused = world.settings.cloud.provider.set_routes(outside, &self.routes).await?;
        let mut actions = vec![polled::remember(&all_nodes(), (self.routes.clone(), refused.clone()), now)];
        actions.extend(self.reports(world, refused, now));
        actions.push(Action::LookAgain { after: world.settings.cloud.route_period });
        Ok(actions)
    }
}

impl fmt::Display for WantedRoutes {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "give the provider its routes ({})", self.routes.len())
    }
}
