//! Hints for `service.kubernetes.io/topology-mode: Auto`: zones get endpoints in proportion to their CPUs (KEP-2433).
//!
//! An endpoint serves its own zone, unless another zone needs it to stay within the overload limit.

use std::collections::BTreeMap;
use std::sync::Arc;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{annotation, key_of, label};
use balsa_controller_runtime::reconcile::world::action::{Action, Severity};
use balsa_controller_runtime::reconcile::world::{Delta, World};
use balsa_machinery::Quantity;
use k8s_openapi::api::core::v1::{Node, Service};
use k8s_openapi::api::discovery::v1::{Endpoint, EndpointHints, EndpointSlice, ForZone};

use super::desired::{Group, Members};
use crate::network::endpoint_ports::families;

/// The first that is set counts.
const ANNOTATIONS: [&str; 2] =
    ["service.kubernetes.io/topology-aware-hints", "service.kubernetes.io/topology-mode"];
const CONTROL_PLANE: [&str; 2] = ["node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/master"];
/// No endpoint is expected to get more than this part of an even share of the traffic.
const LOAD_PERCENT: u128 = 120;

pub fn is_asked(service: &Service) -> bool {
    matches!(ANNOTATIONS.iter().find_map(|name| annotation(&service.metadata, name)), Some("Auto" | "auto"))
}

/// The services whose hints depend on this change.
pub fn services_of(world: &World, delta: &Delta<Node>) -> Vec<ObjectKey> {
    if delta.old.as_deref().and_then(weight) == delta.new.as_deref().and_then(weight) {
        return Vec::new();
    }
    world
        .services
        .list()
        .iter()
        .filter(|service| is_asked(service))
        .map(|service| key_of(&service.metadata))
        .collect()
}

/// Hints all ready endpoints of a family or none, and returns the events that say so.
pub fn add_hints(
    world: &World,
    service: &Service,
    groups: &mut BTreeMap<Group, Members>,
    present: &[Arc<EndpointSlice>],
) -> Vec<Action> {
    let had_hints =
        present.iter().flat_map(|slice| slice.endpoints.iter().flatten()).any(|old| old.hints.is_some());
    let mut notes = Vec::new();
    for family in families(service) {
        let of_family = groups.iter_mut().filter(|(group, _)| group.address_type == family);
        let ready: Vec<_> = of_family
            .flat_map(|(_, members)| members.values_mut())
            .filter(|endpoint| endpoint.conditions.as_ref().is_some_and(|state| state.ready == Some(true)))
            .collect();
        let (severity, reason, text) = match needs(world, ready.len()).and_then(|needs| assign(ready, &needs))
        {
            Ok(()) if had_hints => continue,
            Ok(()) => (
                Severity::Normal,
                "TopologyAwareHintsEnabled",
                "Topology Aware Hints has been enabled".to_owned(),
            ),
            Err(why) => (Severity::Warning, "TopologyAwareHintsDisabled", why),
        };
        notes.extend(Action::note_once(
            world,
            service,
            severity,
            reason,
            format!("{text}, addressType: {family}"),
        ));
    }
    notes
}

/// The zone and the millicores of a ready worker.
fn weight(node: &Node) -> Option<(&str, u128)> {
    if !balsa_controller_runtime::node::is_ready(node)
        || CONTROL_PLANE.iter().any(|role| label(&node.metadata, role).is_some())
    {
        return None;
    }
    let cpu = node.status.as_ref().and_then(|status| status.allocatable.as_ref()?.get("cpu"));
    let millis = cpu.and_then(|cpu| Quantity::parse(&cpu.0).ok()?.milli_value().try_into().ok());
    Some((label(&node.metadata, "topology.kubernetes.io/zone").unwrap_or_default(), millis.unwrap_or(0)))
}

/// The least number of endpoints for each zone. The sum is at most `endpoints`.
fn needs(world: &World, endpoints: usize) -> Result<BTreeMap<String, usize>, String> {
    let nodes = world.nodes.list();
    let mut zones: BTreeMap<&str, u128> = BTreeMap::new();
    for (zone, millis) in nodes.iter().filter_map(|node| weight(node)) {
        if zone.is_empty() || millis == 0 {
            return Err(
                "Insufficient Node information: allocatable CPU or zone not specified on one or more nodes"
                    .to_owned(),
            );
        }
        *zones.entry(zone).or_default() += millis;
    }
    if zones.len() < 2 {
        return Err("Nodes only ready in one zone".to_owned());
    }
    let total: u128 = zones.values().sum();
    let need = |millis: u128| (millis * endpoints as u128 * 100).div_ceil(total * LOAD_PERCENT) as usize;
    let needs: BTreeMap<_, _> =
        zones.into_iter().map(|(zone, millis)| (zone.to_owned(), need(millis))).collect();
    let why = if endpoints < needs.len() {
        "Insufficient number of endpoints"
    } else if endpoints < needs.values().sum::<usize>() {
        "Unable to allocate minimum required endpoints to each zone without exceeding overload threshold"
    } else {
        return Ok(needs);
    };
    Err(format!("{why} ({endpoints} endpoints, {} zones)", needs.len()))
}

fn assign(endpoints: Vec<&mut Endpoint>, needs: &BTreeMap<String, usize>) -> Result<(), String> {
    let mut serving: BTreeMap<String, Vec<&mut Endpoint>> = BTreeMap::new();
    for endpoint in endpoints {
        let zone = endpoint.zone.clone().filter(|zone| !zone.is_empty());
        serving
            .entry(zone.ok_or("One or more endpoints do not have a zone specified")?)
            .or_default()
            .push(endpoint);
    }
    let surplus = |zone: &str, count: usize| count.saturating_sub(needs.get(zone).copied().unwrap_or(0));
    for (zone, need) in needs {
        for _ in serving.get(zone).map_or(0, Vec::len)..*need {
            let richest = serving.iter_mut().max_by_key(|(zone, own)| surplus(zone, own.len()));
            let lent = richest.and_then(|(_, own)| own.pop());
            serving.entry(zone.clone()).or_default().extend(lent);
        }
    }
    for (zone, endpoints) in serving {
        let hints = EndpointHints { for_nodes: None, for_zones: Some(vec![ForZone { name: zone }]) };
        endpoints.into_iter().for_each(|endpoint| endpoint.hints = Some(hints.clone()));
    }
    Ok(())
}
