//! One decision: the nominated node, or the best feasible one, or preemption. It waits only for extenders.

use std::sync::Arc;

use super::config::Policy;
use super::cycle::Cycle;
use super::extender::Extender;
use super::plugin::{Plugin, Reservation};
use super::preempt::{self, Preemption};
use super::snapshot::{NodeInfo, PodFacts, Snapshot};

pub enum Decision {
    Place { node: String, reservations: Vec<Reservation> },
    Wait(Unfit),
}

pub struct Unfit {
    pub message: String,
    pub rejecters: Vec<Arc<dyn Plugin>>,
    pub nominated: Option<String>,
    /// They run on the nominated node.
    pub victims: Vec<Arc<PodFacts>>,
}

/// What one decision hands to the next in place of randomness.
#[derive(Default)]
pub struct Rotation {
    cursor: usize,
    decisions: usize,
}

/// Stands as the rejecter in a cluster without nodes: by the default hint, any node may help.
struct NoNodes;

impl Plugin for NoNodes {}

/// Fails if an extender does.
pub async fn decide(
    policy: &Policy,
    pod: &PodFacts,
    snapshot: &Snapshot,
    rotation: &mut Rotation,
) -> Result<Decision, String> {
    if snapshot.node_count() == 0 {
        let message = "no nodes available to schedule pods".to_owned();
        return Ok(Decision::Wait(Unfit {
            message,
            rejecters: vec![Arc::new(NoNodes)],
            nominated: None,
            victims: Vec::new(),
        }));
    }
    rotation.decisions = rotation.decisions.wrapping_add(1);
    let profile = policy.profile_of(pod).expect("only pods of a profile are queued");
    let extenders: Vec<_> = policy.extenders_for(pod).collect();
    let mut cycle = Cycle::new(profile, pod, snapshot);
    let nodes = feasible(&mut cycle, &extenders, &mut rotation.cursor).await?;
    let node = match nodes[..] {
        [] => {
            return unfit(cycle, profile.preemption.as_ref(), &extenders, rotation.decisions)
                .await
                .map(Decision::Wait);
        }
        [only] => only,
        _ => {
            let mut totals = cycle.score(&nodes);
            for extender in &extenders {
                extender.prioritize(pod, &nodes, &mut totals).await;
            }
            nodes[best(&totals, rotation.decisions)]
        }
    };
    let reservations =
        profile.filters.iter().filter_map(|enabled| enabled.plugin.reserve(pod, node, snapshot));
    Ok(Decision::Place { node: node.name.clone(), reservations: reservations.collect() })
}

async fn feasible<'a>(
    cycle: &mut Cycle<'a>,
    extenders: &[&Arc<Extender>],
    cursor: &mut usize,
) -> Result<Vec<&'a NodeInfo>, String> {
    if cycle.diagnosis.refusal.is_some() {
        return Ok(Vec::new());
    }
    let nominated =
        cycle.snapshot.nominations.node_of(&cycle.pod.uid).and_then(|name| cycle.snapshot.node(name));
    let mut nodes = Vec::from_iter(nominated.filter(|node| cycle.check(node).is_ok()));
    for extender in extenders {
        extender.filter(cycle.pod, &mut nodes).await?;
    }
    if !nodes.is_empty() {
        return Ok(nodes);
    }
    nodes = cycle.search(cursor);
    for &extender in extenders {
        for (node, rejection) in extender.filter(cycle.pod, &mut nodes).await? {
            cycle.diagnosis.record(node, rejection);
            cycle.diagnosis.blame(&(extender.clone() as Arc<dyn Plugin>));
        }
    }
    Ok(nodes)
}

/// The position of a highest total; `chance` breaks ties.
fn best(totals: &[i64], chance: usize) -> usize {
    let highest = totals.iter().max();
    let tied: Vec<_> = (0..totals.len()).filter(|at| totals.get(*at) == highest).collect();
    tied[chance % tied.len()]
}

async fn unfit(
    mut cycle: Cycle<'_>,
    preemption: Option<&Preemption>,
    extenders: &[&Arc<Extender>],
    chance: usize,
) -> Result<Unfit, String> {
    let mut message = cycle.diagnosis.message(cycle.snapshot.node_count());
    let (mut nominated, mut victims) = (None, Vec::new());
    match (preemption, preempt::obstacle(&cycle)) {
        (None, _) => {}
        (Some(_), Some(obstacle)) => {
            message += &format!(" preemption: {obstacle}");
            nominated = cycle.snapshot.nominations.node_of(&cycle.pod.uid).map(str::to_owned);
        }
        (Some(preemption), None) => match preemption.candidates(&mut cycle, chance) {
            Err(why) => message += &format!(" preemption: {why}"),
            Ok(mut candidates) => {
                for &extender in extenders {
                    extender.preempt(cycle.pod, &mut candidates).await?;
                }
                match preempt::cheapest(candidates) {
                    Some(chosen) => (nominated, victims) = (Some(chosen.node.name.clone()), chosen.victims),
                    None => message += " preemption: no candidate node for preemption",
                }
            }
        },
    }
    Ok(Unfit { message, rejecters: cycle.diagnosis.rejecters, nominated, victims })
}
