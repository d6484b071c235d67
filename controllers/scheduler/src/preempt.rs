//! Finds the node on which a pod fits at the least cost to pods of lower priority.
//!
//! Disruption budgets are kept where that is possible; they do not forbid a preemption.
//! Source: the Kubernetes documentation, "Pod Priority and Preemption".

use std::cmp::Reverse;
use std::collections::HashMap;
use std::sync::Arc;

use jiff::Timestamp;

use crate::cycle::Cycle;
use crate::diagnosis::Diagnosis;
use crate::facts::{Footprint, NodeInfo};
use crate::plugin::{Rejection, require};
use crate::profile::Preemption;
use crate::snapshot::Snapshot;

pub struct Candidate<'a> {
    pub node: &'a NodeInfo,
    pub victims: Vec<Arc<Footprint>>,
    /// Victims that their budgets do not allow.
    pub violations: usize,
}

impl Preemption {
    /// At least one candidate, or why there is none. `chance` picks the node to begin with.
    pub fn candidates<'a>(&self, cycle: &mut Cycle<'a>, chance: usize) -> Result<Vec<Candidate<'a>>, String> {
        let nodes = std::mem::take(&mut cycle.diagnosis.resolvable);
        let enough =
            (nodes.len() * self.min_candidate_nodes_percentage / 100).max(self.min_candidate_nodes_absolute);
        let (mut candidates, mut failures, mut keeps_budgets) = (Vec::new(), Diagnosis::default(), false);
        let (before, after) = nodes.split_at(chance % nodes.len().max(1));
        for node in after.iter().chain(before) {
            match candidate(cycle, node) {
                Ok(candidate) => {
                    keeps_budgets |= candidate.violations == 0;
                    candidates.push(candidate);
                }
                Err(rejection) => failures.record(node, rejection),
            }
            if keeps_budgets && candidates.len() >= enough {
                break;
            }
        }
        let all = cycle.snapshot.node_count();
        failures.count("Preemption is not helpful for scheduling", all - nodes.len());
        if candidates.is_empty() { Err(failures.message(all)) } else { Ok(candidates) }
    }
}

/// The reason that keeps the pod from preempting now, if there is one.
pub fn obstacle(cycle: &Cycle<'_>) -> Option<&'static str> {
    let (pod, snapshot) = (cycle.pod, cycle.snapshot);
    if pod.spec().preemption_policy.as_deref() == Some("Never") {
        return Some("not eligible due to preemptionPolicy=Never.");
    }
    let nominated = snapshot.nominations.node_of(&pod.uid)?;
    let node = cycle.diagnosis.resolvable.iter().find(|node| node.name == nominated)?;
    snapshot
        .leaving(node, pod.priority)
        .next()
        .map(|_| "not eligible due to a terminating pod on the nominated node.")
}

/// Compares by broken budgets, the highest priority of a victim, the sum of priorities, the number of victims, and at last
/// by the age of the most important victim.
pub fn cheapest(candidates: Vec<Candidate<'_>>) -> Option<Candidate<'_>> {
    candidates.into_iter().min_by_key(|Candidate { victims, violations, .. }| {
        let (highest, age) = victims.iter().map(|victim| importance(victim)).max().unzip();
        // The shift keeps a further victim of negative priority from lowering the sum.
        let sum: i64 = victims.iter().map(|victim| i64::from(victim.priority) - i64::from(i32::MIN)).sum();
        (*violations, highest, sum, victims.len(), age)
    })
}

/// Takes all pods of lower priority off the node, then puts back as many as leave room.
fn candidate<'a>(cycle: &mut Cycle<'a>, node: &'a NodeInfo) -> Result<Candidate<'a>, Rejection> {
    const NO_VICTIMS: &str = "No preemption victims found for incoming pod";
    let lower = node.pods_below(cycle.pod.priority);
    require(!lower.is_empty(), NO_VICTIMS)?;
    let mut copy = node.clone();
    lower.iter().for_each(|pod| cycle.remove_pod(pod, &mut copy));
    if let Err(rejection) = cycle.check(&copy) {
        lower.iter().for_each(|pod| cycle.add_pod(pod, &mut copy));
        return Err(rejection);
    }
    let mut candidate = Candidate { node, victims: Vec::new(), violations: 0 };
    for (pod, breaks_budget) in sparing_order(lower, cycle.snapshot) {
        cycle.add_pod(pod, &mut copy);
        if cycle.check(&copy).is_err() {
            cycle.remove_pod(pod, &mut copy);
            candidate.victims.push(pod.clone());
            candidate.violations += usize::from(breaks_budget);
        }
    }
    candidate.victims.iter().for_each(|pod| cycle.add_pod(pod, &mut copy));
    require(!candidate.victims.is_empty(), NO_VICTIMS).map(|()| candidate)
}

/// Pods whose loss would break a budget come first, and within both groups the more important ones.
fn sparing_order<'a>(pods: &'a [Arc<Footprint>], snapshot: &Snapshot) -> Vec<(&'a Arc<Footprint>, bool)> {
    let mut ordered: Vec<_> = pods.iter().map(|pod| (pod, false)).collect();
    ordered.sort_by_key(|(pod, _)| Reverse(importance(pod)));
    let mut spent = HashMap::new();
    for (pod, breaks_budget) in &mut ordered {
        for (budget, status) in snapshot.workloads.budgets_of(pod) {
            if status.disrupted_pods.as_ref().is_none_or(|counted| !counted.contains_key(&pod.key.name)) {
                let spent = spent.entry(budget).or_insert(0);
                *spent += 1;
                *breaks_budget |= *spent > status.disruptions_allowed.unwrap_or(0);
            }
        }
    }
    ordered.sort_by_key(|(_, breaks_budget)| !breaks_budget);
    ordered
}

/// Of two pods of one priority, that which has run longer is more important.
fn importance(pod: &Footprint) -> (i32, Reverse<Timestamp>) {
    (pod.priority, Reverse(pod.started))
}
