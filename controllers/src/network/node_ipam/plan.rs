//! Plans one node's pod networks.

use balsa_client::ObjectKey;
use balsa_controller_runtime::limits::CACHE_CATCH_UP;
use balsa_controller_runtime::object::{annotation, is_deleting, name_of, revision_of};
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::reconcile::world::action::{Action, Severity};
use balsa_controller_runtime::reconcile::world::settings::Settings;
use ipnet::IpNet;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Node;
use serde_json::json;

const PROPOSAL: &str = "balsa.local/proposed-pod-cidrs";

pub fn plan(world: &World, key: &ObjectKey, _: Timestamp) -> Vec<Action> {
    let Some(node) = world.nodes.find(key) else { return Vec::new() };
    if world.settings.cluster_cidrs.is_empty() || !networks(&node).is_empty() || is_deleting(&node.metadata) {
        return Vec::new();
    }
    if world.nodes.seen_revision() < revision_of(&node.metadata) {
        // In the middle of a list, the other nodes may be older than this one.
        return vec![Action::LookAgain { after: CACHE_CATCH_UP }];
    }
    let (settings, nodes) = (&world.settings, world.nodes.list());
    let others = nodes.iter().filter(|other| name_of(&other.metadata) != key.name);
    let mut taken: Vec<IpNet> = others.flat_map(|other| held(other)).collect();
    taken.extend(&settings.service_cidrs);
    let taken = IpNet::aggregate(&taken);
    let texts = |networks: Vec<IpNet>| Vec::from_iter(networks.iter().map(IpNet::to_string));
    let proposed = held(&node);
    if fits(settings, &proposed) && proposed.iter().all(|network| is_free(network, &taken)) {
        let texts = texts(proposed);
        let spec = json!({ "podCIDR": texts[0], "podCIDRs": texts });
        return vec![Action::patch(
            &*node,
            json!({ "metadata": { "annotations": { PROPOSAL: null } }, "spec": spec }),
        )];
    }
    let propose = |text: Option<String>| {
        Action::patch(&*node, json!({ "metadata": { "annotations": { PROPOSAL: text } } }))
    };
    let cut = |cluster: &IpNet| {
        cluster.subnets(mask_of(settings, cluster)).ok()?.find(|network| is_free(network, &taken))
    };
    match settings.cluster_cidrs.iter().map(cut).collect::<Option<Vec<_>>>() {
        Some(networks) => vec![propose(Some(texts(networks).join(",")))],
        // Two proposals of the last network would block each other.
        None if !proposed.is_empty() => vec![propose(None)],
        None => {
            let message = format!("Node {} status is now: CIDRNotAvailable", name_of(&node.metadata));
            vec![Action::note(&*node, Severity::Normal, "CIDRNotAvailable", message)]
        }
    }
}

/// The pod networks that a node has.
pub fn networks(node: &Node) -> Vec<IpNet> {
    let Some(spec) = &node.spec else { return Vec::new() };
    let texts = spec.pod_cidrs.iter().flatten().chain(&spec.pod_cidr);
    texts.filter_map(|text| text.parse().ok()).collect()
}

fn mask_of(settings: &Settings, cluster: &IpNet) -> u8 {
    match cluster {
        IpNet::V4(_) => settings.node_cidr_mask_size_ipv4,
        IpNet::V6(_) => settings.node_cidr_mask_size_ipv6,
    }
}

/// The networks that a node has, or else those that are proposed for it.
pub fn held(node: &Node) -> Vec<IpNet> {
    match (networks(node), annotation(&node.metadata, PROPOSAL)) {
        (assigned, Some(proposal)) if assigned.is_empty() => {
            proposal.split(',').take(2).filter_map(|text| text.parse().ok()).collect()
        }
        (assigned, _) => assigned,
    }
}

/// A proposal may date from other flags, and a kubelet may annotate its own node.
fn fits(settings: &Settings, proposed: &[IpNet]) -> bool {
    let is_cut_from = |(network, cluster): (&IpNet, &IpNet)| {
        cluster.contains(network)
            && network.prefix_len() == mask_of(settings, cluster)
            && *network == network.trunc()
    };
    proposed.len() == settings.cluster_cidrs.len()
        && proposed.iter().zip(&settings.cluster_cidrs).all(is_cut_from)
}

/// `taken` is sorted and has no overlaps.
fn is_free(network: &IpNet, taken: &[IpNet]) -> bool {
    let next = taken.partition_point(|other| other.broadcast() < network.network());
    taken.get(next).is_none_or(|other| other.network() > network.broadcast())
}
