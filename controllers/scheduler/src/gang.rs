//! Tries the members of a gang on the snapshot, and then restores it.
//!
//! No other decision runs in between, and a gang that does not fit keeps nothing, so two gangs cannot each hold room that
//! the other needs. The trial is greedy: it may miss a packing for members that differ. Source: KEP-4671.

use std::cmp::Reverse;
use std::sync::Arc;

use k8s_openapi::api::scheduling::v1beta1::PodGroup;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;

use crate::config::Policy;
use crate::decide::{Decision, Rotation, Unfit, decide};
use crate::facts::{Footprint, PodFacts};
use crate::limits::GANG_PASSES;
use crate::resources::{CPU, MEMORY};
use crate::snapshot::{Placement, Snapshot};

pub const SCHEDULED: &str = "PodGroupInitiallyScheduled";

pub struct Trial<'a> {
    pub policy: &'a Policy,
    pub snapshot: &'a mut Snapshot,
    pub rotation: &'a mut Rotation,
}

#[derive(Default)]
pub struct Plan {
    pub seats: Vec<Seat>,
    /// The other members. Those that were not tried, because there were enough seats, have no message.
    pub rest: Vec<(Arc<PodFacts>, Unfit)>,
}

/// A member that fits.
pub struct Seat {
    pub pod: Arc<PodFacts>,
    pub placement: Placement,
    pub room: Room,
}

/// The changes to the snapshot that made room for a member.
pub struct Room {
    /// The pods that must be gone first, with their nodes.
    pub victims: Vec<(Arc<Footprint>, String)>,
    former_nomination: Option<String>,
}

pub fn condition(group: &PodGroup) -> Option<&Condition> {
    group.status.as_ref()?.conditions.as_ref()?.iter().find(|condition| condition.type_ == SCHEDULED)
}

impl Trial<'_> {
    /// Finds up to `needed` seats. Fails if a plugin or an extender does.
    pub async fn run(mut self, members: &[Arc<PodFacts>], needed: usize) -> Result<Plan, String> {
        let mut plan = Plan::default();
        plan.rest.extend(members.iter().map(|pod| (pod.clone(), Unfit::default())));
        // Members that have room kept for them go first, so that no other preempts anew; large ones are harder to place.
        plan.rest.sort_by_cached_key(|(pod, _)| {
            let is_nominated = self.snapshot.nominations.node_of(&pod.uid).is_some();
            (
                Reverse((is_nominated, pod.priority, pod.requests.get(CPU), pod.requests.get(MEMORY))),
                pod.key.name.clone(),
            )
        });
        let result = self.fill(&mut plan, needed).await;
        for Seat { pod, placement, room } in plan.seats.iter().rev() {
            self.snapshot.retract(pod, placement);
            self.restore(pod, room);
        }
        result.map(|()| plan)
    }

    async fn fill(&mut self, plan: &mut Plan, needed: usize) -> Result<(), String> {
        for _ in 0..GANG_PASSES {
            let mut is_worth_another = false;
            for (pod, unfit) in std::mem::take(&mut plan.rest) {
                let tried = if plan.seats.len() < needed { self.seat(&pod).await? } else { Err(unfit) };
                is_worth_another |= tried.is_ok() && !plan.rest.is_empty();
                match tried {
                    Ok(seat) => plan.seats.push(seat),
                    Err(unfit) => plan.rest.push((pod, unfit)),
                }
            }
            if !is_worth_another {
                break;
            }
        }
        Ok(())
    }

    /// Changes the snapshot only if the member gets a seat.
    async fn seat(&mut self, pod: &Arc<PodFacts>) -> Result<Result<Seat, Unfit>, String> {
        let former_nomination = self.snapshot.nominations.node_of(&pod.uid).map(str::to_owned);
        let mut room = Room { victims: Vec::new(), former_nomination };
        // Each further round has taken a pod off a node, so the loop ends.
        let failure = loop {
            match decide(self.policy, pod, self.snapshot, self.rotation).await {
                Ok(Decision::Place(placement)) => {
                    self.snapshot.nominations.set(&pod.footprint, None);
                    self.snapshot.suppose(pod, &placement);
                    return Ok(Ok(Seat { pod: pod.clone(), placement, room }));
                }
                Ok(Decision::Wait(unfit)) if self.make_room(pod, &unfit, &mut room) => {}
                Ok(Decision::Wait(unfit)) => {
                    break Ok(Err(Unfit { nominated: None, victims: Vec::new(), ..unfit }));
                }
                Err(error) => break Err(error),
            }
        };
        self.restore(pod, &room);
        failure
    }

    /// Takes new victims off the nominated node, or else those that are leaving it already. False if there are none.
    fn make_room(&mut self, pod: &PodFacts, unfit: &Unfit, room: &mut Room) -> bool {
        let Some(node) = unfit.nominated.as_ref().and_then(|name| self.snapshot.node(name)) else {
            return false;
        };
        let mut victims = unfit.victims.clone();
        if victims.is_empty() {
            victims.extend(self.snapshot.leaving(node, pod.priority).cloned());
        }
        if victims.is_empty() || victims.iter().any(|victim| victim.group == pod.group) {
            return false;
        }
        room.victims.extend(victims.iter().filter_map(|victim| self.snapshot.take_off(&victim.uid)));
        self.snapshot.nominations.set(&pod.footprint, unfit.nominated.as_deref());
        true
    }

    fn restore(&mut self, pod: &PodFacts, room: &Room) {
        for (victim, node) in &room.victims {
            self.snapshot.put_pod(victim.clone(), node);
        }
        self.snapshot.nominations.set(&pod.footprint, room.former_nomination.as_deref());
    }
}
