//! The taints that a node's conditions call for.

use balsa_controller_runtime::object::api_time;
use balsa_machinery::taint::{NO_EXECUTE, NO_SCHEDULE, NOT_READY, UNREACHABLE, UNSCHEDULABLE};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Node, Taint};

use super::conditions::{condition, ready};

/// Condition that must be True, and the taint it brings.
const PRESSURES: [(&str, &str); 4] = [
    ("MemoryPressure", "node.kubernetes.io/memory-pressure"),
    ("DiskPressure", "node.kubernetes.io/disk-pressure"),
    ("NetworkUnavailable", "node.kubernetes.io/network-unavailable"),
    ("PIDPressure", "node.kubernetes.io/pid-pressure"),
];

/// The node's taints as they should be; nothing when they are. `evicts` says whether pods are driven off a node that is
/// not Ready.
pub fn corrected(node: &Node, evicts: bool, now: Timestamp) -> Option<Vec<Taint>> {
    let mut wanted = wanted(node)?;
    wanted.retain(|(_, effect)| evicts || *effect != NO_EXECUTE);
    let present = node.spec.as_ref().and_then(|spec| spec.taints.clone()).unwrap_or_default();
    let is_wanted =
        |taint: &Taint| wanted.iter().any(|(key, effect)| taint.key == *key && taint.effect == *effect);
    let mut taints: Vec<_> =
        present.iter().filter(|taint| !is_ours(taint) || is_wanted(taint)).cloned().collect();
    // A node that turns from not ready to unreachable has been away since the first of the two: tolerations count from there.
    let away_since =
        present.iter().find(|taint| drives_off(taint)).and_then(|taint| taint.time_added.clone());
    for (key, effect) in &wanted {
        if !taints.iter().any(|taint| taint.key == *key && taint.effect == *effect) {
            let since = away_since.clone().filter(|_| *effect == NO_EXECUTE);
            let time_added = since.or_else(|| Some(api_time(now)));
            taints.push(Taint {
                key: (*key).to_owned(),
                effect: (*effect).to_owned(),
                value: None,
                time_added,
            });
        }
    }
    (taints != present).then_some(taints)
}

/// Key and effect of every taint the node's state calls for; nothing before the node has told its state.
fn wanted(node: &Node) -> Option<Vec<(&'static str, &'static str)>> {
    let mut wanted = Vec::new();
    match ready(node)?.status.as_str() {
        "True" => {}
        "False" => wanted.extend([(NOT_READY, NO_SCHEDULE), (NOT_READY, NO_EXECUTE)]),
        _ => wanted.extend([(UNREACHABLE, NO_SCHEDULE), (UNREACHABLE, NO_EXECUTE)]),
    }
    for (type_, taint) in PRESSURES {
        if condition(node, type_).is_some_and(|condition| condition.status == "True") {
            wanted.push((taint, NO_SCHEDULE));
        }
    }
    if node.spec.as_ref().is_some_and(|spec| spec.unschedulable == Some(true)) {
        wanted.push((UNSCHEDULABLE, NO_SCHEDULE));
    }
    Some(wanted)
}

/// Whether the node has the taint that drives pods off a node that is not Ready.
pub fn is_driven_off(node: &Node) -> bool {
    let taints = node.spec.as_ref().and_then(|spec| spec.taints.as_ref());
    taints.into_iter().flatten().any(drives_off)
}

pub fn driven_off_at(node: &Node) -> Option<Timestamp> {
    let taint = node.spec.as_ref()?.taints.as_ref()?.iter().find(|taint| drives_off(taint))?;
    Some(taint.time_added.as_ref()?.0)
}

fn drives_off(taint: &Taint) -> bool {
    taint.effect == NO_EXECUTE && [NOT_READY, UNREACHABLE].contains(&taint.key.as_str())
}

fn is_ours(taint: &Taint) -> bool {
    let mut by_condition =
        PRESSURES.iter().map(|(_, key)| *key).chain([NOT_READY, UNREACHABLE, UNSCHEDULABLE]);
    drives_off(taint) || (taint.effect == NO_SCHEDULE && by_condition.any(|key| key == taint.key))
}
