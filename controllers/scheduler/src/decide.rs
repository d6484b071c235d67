//! Chooses a pod's nominated node, the best feasible node, or preemption.
//!
//! It waits only for extenders.

use std::sync::Arc;

use crate::config::Policy;
use crate::cycle::Cycle;
use crate::devices::Grant;
use crate::extender::Extender;
use crate::facts::{Footprint, NodeInfo, PodFacts};
use crate::metrics::{self, Status, Stopwatch};
use crate::plugin::Plugin;
use crate::preempt;
use crate::profile::{Enabled, Preemption, Profile};
use crate::snapshot::{Placement, Snapshot};

pub enum Decision {
    Place(Placement),
    Wait(Unfit),
}

#[derive(Default)]
pub struct Unfit {
    pub message: String,
    pub rejecters: Vec<Arc<dyn Plugin>>,
    pub nominated: Option<String>,
    /// They run on the nominated node.
    pub victims: Vec<Arc<Footprint>>,
    /// A resource claim to deallocate, since it ties the pod to nodes on which it does not fit.
    pub idle_claim: Option<Arc<Grant>>,
}

/// Counters that stand in for randomness from one decision to the next.
#[derive(Default)]
pub struct Rotation {
    cursor: usize,
    decisions: usize,
}

/// Stands as the rejecter in a cluster without nodes: by the default hint, any node may help.
struct NoNodes;

impl Plugin for NoNodes {}

impl Unfit {
    pub fn because(message: impl Into<String>) -> Self {
        Self { message: message.into(), ..Self::default() }
    }
}

/// Fails if a plugin or an extender does.
pub async fn decide(
    policy: &Policy,
    pod: &PodFacts,
    snapshot: &Snapshot,
    rotation: &mut Rotation,
) -> Result<Decision, String> {
    if snapshot.node_count() == 0 {
        let message = "no nodes available to schedule pods".to_owned();
        return Ok(Decision::Wait(Unfit { message, rejecters: vec![Arc::new(NoNodes)], ..Unfit::default() }));
    }
    rotation.decisions = rotation.decisions.wrapping_add(1);
    let profile = policy.profile_of(pod).expect("only pods of a profile are queued");
    let extenders: Vec<_> = policy.extenders_for(pod).collect();
    let mut watch = Stopwatch::start(profile.name);
    let mut cycle = Cycle::new(profile, pod, snapshot);
    watch.lap("PreFilter", Status::passed(cycle.diagnosis.refusal.is_none()));
    let nodes = feasible(&mut cycle, &extenders, &mut rotation.cursor).await;
    let nodes = cycle.soundness().and(nodes);
    watch.lap("Filter", Status::of(&nodes));
    let nodes = nodes?;
    let node = match nodes[..] {
        [] => {
            let unfit = unfit(cycle, profile, &extenders, rotation.decisions).await;
            let status =
                unfit.as_ref().map_or(Status::Error, |unfit| Status::passed(!unfit.victims.is_empty()));
            watch.lap("PostFilter", status);
            return unfit.map(Decision::Wait);
        }
        [only] => only,
        _ => {
            let mut totals = cycle.score(&nodes);
            for extender in &extenders {
                extender.prioritize(pod, &nodes, &mut totals).await;
            }
            watch.lap("Score", Status::Success);
            nodes[best(&totals, rotation.decisions)]
        }
    };
    let placement = reserve(profile, pod, node, snapshot);
    watch.lap("Reserve", Status::of(&placement));
    placement.map(Decision::Place)
}

fn reserve(
    profile: &Profile,
    pod: &PodFacts,
    node: &NodeInfo,
    snapshot: &Snapshot,
) -> Result<Placement, String> {
    let mut assumptions = Vec::new();
    for Enabled { name, plugin, .. } in &profile.filters {
        let reserved = plugin.reserve(pod, node, snapshot);
        assumptions.extend(reserved.map_err(|error| format!("running Reserve plugin {name:?}: {error}"))?);
    }
    Ok(Placement { node: node.name.clone(), assumptions })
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
    profile: &Profile,
    extenders: &[&Arc<Extender>],
    chance: usize,
) -> Result<Unfit, String> {
    let mut message = cycle.diagnosis.message(cycle.snapshot.node_count());
    let (mut unfit, mut remarks) = (Unfit::default(), Vec::new());
    if profile.deallocates {
        let (remark, idle_claim) = cycle.post_filter().unwrap_or(("no new claims to deallocate", None));
        unfit.idle_claim = idle_claim.map(Arc::new);
        remarks.push(remark.to_owned());
    }
    // No pod is preempted while a release may be enough.
    if let Some(preemption) = profile.preemption.as_ref().filter(|_| unfit.idle_claim.is_none()) {
        unfit = try_preemption(&mut cycle, preemption, extenders, chance).await?;
        remarks.push(format!("preemption: {}", unfit.message));
    }
    if unfit.victims.is_empty() && !remarks.is_empty() {
        message += &format!(" {}", remarks.join(", "));
    }
    Ok(Unfit { message, rejecters: cycle.diagnosis.rejecters, ..unfit })
}

/// The result has either victims or a message.
async fn try_preemption(
    cycle: &mut Cycle<'_>,
    preemption: &Preemption,
    extenders: &[&Arc<Extender>],
    chance: usize,
) -> Result<Unfit, String> {
    metrics::preemption_attempt();
    if let Some(obstacle) = preempt::obstacle(cycle) {
        let nominated = cycle.snapshot.nominations.node_of(&cycle.pod.uid).map(str::to_owned);
        return Ok(Unfit { nominated, ..Unfit::because(obstacle) });
    }
    let candidates = preemption.candidates(cycle, chance);
    cycle.soundness()?;
    let mut candidates = match candidates {
        Ok(candidates) => candidates,
        Err(why) => return Ok(Unfit::because(why)),
    };
    for &extender in extenders {
        extender.preempt(cycle.pod, &mut candidates).await?;
    }
    Ok(match preempt::cheapest(candidates) {
        Some(chosen) => {
            Unfit { nominated: Some(chosen.node.name.clone()), victims: chosen.victims, ..Unfit::default() }
        }
        None => Unfit::because("no candidate node for preemption"),
    })
}
