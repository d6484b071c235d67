//! Decides on one pod, given the node and the pods that hold a share of it. Pure.

use std::cmp::Reverse;

use k8s_openapi::api::core::v1::{Node, Pod};

use super::demand::{Demand, Shortage};
use super::predicates;
use crate::pod::facts::QosClass;
use crate::pod::refusal::Refusal;

/// Returns the positions in `others` of the pods that must be preempted. Only a critical pod has such victims.
pub fn decide(
    pod: &Pod,
    demand: &Demand,
    others: &[&Demand],
    node: Option<&Node>,
) -> Result<Vec<usize>, Refusal> {
    predicates::operating_system(pod)?;
    let placement = predicates::placement(pod, demand, others, node);
    match demand.shortage(others, node) {
        None => placement.map(|()| Vec::new()),
        Some(_) if demand.is_critical => placement.and_then(|()| victims(demand, others, node)),
        Some(shortage) => Err(out_of(&shortage)),
    }
}

pub fn out_of(Shortage { resource, requested, used, capacity }: &Shortage) -> Refusal {
    let numbers = format!("requested: {requested}, used: {used}, capacity: {capacity}");
    Refusal::new(
        format!("OutOf{resource}"),
        format!("Node didn't have enough resource: {resource}, {numbers}"),
    )
}

/// Takes all lesser pods away, then spares each that still fits: the better class first, and within it the larger pod.
fn victims(demand: &Demand, others: &[&Demand], node: Option<&Node>) -> Result<Vec<usize>, Refusal> {
    let mut spared: Vec<&Demand> = others.iter().copied().filter(|other| !demand.outranks(other)).collect();
    if let Some(shortage) = demand.shortage(&spared, node) {
        let message =
            format!("no set of running pods found to reclaim resources: {}", out_of(&shortage).message);
        return Err(Refusal::new("UnexpectedAdmissionError", message));
    }
    let mut victims: Vec<usize> = (0..others.len()).filter(|at| demand.outranks(others[*at])).collect();
    victims.sort_by_key(|at| {
        let other = others[*at];
        let class = (other.class == QosClass::Guaranteed, other.class == QosClass::Burstable);
        Reverse((class, other.amount("memory"), other.amount("cpu")))
    });
    victims.retain(|at| {
        spared.push(others[*at]);
        let must_go = demand.shortage(&spared, node).is_some();
        spared.pop_if(|_| must_go).is_some()
    });
    Ok(victims)
}
