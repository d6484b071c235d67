//! Zones: how many nodes are lost at once decides whether, and how fast, pods are driven off them.
//!
//! One lost node is broken. When all are lost, the control plane is more likely the part that is cut off, and the pods run on.
//!
//! | nodes that are not Ready | one more node loses its pods |
//! |---|---|
//! | a few of the zone, or the whole zone while another one serves | each 1 / `--node-eviction-rate` seconds |
//! | `--unhealthy-zone-threshold` of the zone, three at least | each 1 / `--secondary-node-eviction-rate` seconds; never in a zone of at most `--large-cluster-size-threshold` nodes |
//! | all of the cluster | never, and those that began to lose them keep the rest |
//!
//! Source: "Rate limits on eviction" in the Kubernetes documentation of nodes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use balsa_controller_runtime::object::{label, time_until, uid_of};
use balsa_controller_runtime::reconcile::world::settings::Settings;
use balsa_controller_runtime::reconcile::world::{Delta, Disruption, World};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Node;

use super::conditions::ready;
use super::taints::is_driven_off;
use super::turn::NextTurn;

/// Fewer lost nodes than these are no disruption of a zone, whatever their share.
const DISRUPTED_NODES_MIN: usize = 3;

/// Whether a node that is not Ready loses its pods.
pub enum Eviction {
    Now,
    Never,
    After(Duration),
    /// It has no turn yet.
    Unknown(NextTurn),
}

pub fn eviction(world: &World, node: &Node, now: Timestamp) -> Eviction {
    let disruption = world.findings.disruption();
    if disruption.is_total {
        return Eviction::Never;
    }
    if is_driven_off(node) {
        return Eviction::Now;
    }
    let zone = zone_of(node);
    let usual = || pause(world.settings.node_eviction_rate);
    let Some(pause) = disruption.pauses.get(&zone).copied().unwrap_or_else(usual) else {
        return Eviction::Never;
    };
    let uid = uid_of(&node.metadata);
    match world.findings.turn(uid, pause, now) {
        None => Eviction::Unknown(NextTurn { zone, uid: uid.to_owned(), pause }),
        Some(turn) => time_until(turn, now).map_or(Eviction::Now, Eviction::After),
    }
}

/// How the zones fare.
pub fn disruption(nodes: &[Arc<Node>], settings: &Settings) -> Disruption {
    let mut zones: BTreeMap<String, Count> = BTreeMap::new();
    for node in nodes.iter().filter(|node| counts(node)) {
        let count = zones.entry(zone_of(node)).or_default();
        if is_ready(node) { count.ready += 1 } else { count.lost += 1 }
    }
    Disruption {
        is_total: !zones.is_empty() && zones.values().all(|count| count.ready == 0),
        pauses: zones.into_iter().map(|(zone, count)| (zone, count.pause(settings))).collect(),
    }
}

#[derive(Default)]
struct Count {
    ready: usize,
    lost: usize,
}

impl Count {
    fn pause(&self, settings: &Settings) -> Option<Duration> {
        let nodes = self.ready + self.lost;
        let share = self.lost as f32 / nodes as f32;
        let is_partly_lost =
            self.ready > 0 && self.lost >= DISRUPTED_NODES_MIN && share >= settings.unhealthy_zone_threshold;
        match is_partly_lost {
            false => pause(settings.node_eviction_rate),
            true if nodes > settings.large_cluster_size_threshold => {
                pause(settings.secondary_node_eviction_rate)
            }
            true => None,
        }
    }
}

/// Between two nodes at `rate` nodes a second; nothing when no node may follow.
fn pause(rate: f32) -> Option<Duration> {
    (rate > 0.0).then(|| Duration::try_from_secs_f32(rate.recip()).unwrap_or(Duration::MAX))
}

/// Whether a change of the node may change how its zone fares.
pub fn matters(delta: &Delta<Node>) -> bool {
    let seen = |node: &Arc<Node>| (is_ready(node), counts(node), zone_of(node));
    delta.old.as_ref().map(seen) != delta.new.as_ref().map(seen)
}

pub fn is_ready(node: &Node) -> bool {
    ready(node).is_some_and(|ready| ready.status == "True")
}

fn counts(node: &Node) -> bool {
    label(&node.metadata, "node.kubernetes.io/exclude-disruption").is_none()
}

/// Region and zone; empty for a node without either.
pub fn zone_of(node: &Node) -> String {
    let part = |name: &str| {
        let stable = label(&node.metadata, &format!("topology.kubernetes.io/{name}"));
        stable.or_else(|| label(&node.metadata, &format!("failure-domain.beta.kubernetes.io/{name}")))
    };
    match (part("region"), part("zone")) {
        (None, None) => String::new(),
        (region, zone) => format!("{}/{}", region.unwrap_or_default(), zone.unwrap_or_default()),
    }
}
