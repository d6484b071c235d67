//! Pod groups: no member is bound until `minCount` of them have a node and are ready to be bound.
//!
//! While fewer are placed, the waiting members are decided on together. Further members are decided on like any pod.

use std::sync::Arc;

use balsa_base::flags::kubernetes::Gate;
use balsa_client::ObjectKey;
use k8s_openapi::api::scheduling::v1beta1::PodGroup;
use tokio::time::Instant;

use super::State;
use crate::act::{Step, Write};
use crate::decide::Unfit;
use crate::facts::PodFacts;
use crate::gang::{self, Plan, Seat, Trial};
use crate::parse::ensure;

pub struct Group {
    object: Arc<PodGroup>,
    /// The condition is true, or a write that makes it so is under way.
    is_scheduled: bool,
}

impl State {
    pub(super) fn take_group(&mut self, last: &PodGroup, new: Option<Arc<PodGroup>>) {
        let key = ObjectKey::of(last);
        let old = self.groups.remove(&key);
        let has_changed = old.as_ref().map(|old| &old.object.spec) != new.as_ref().map(|new| &new.spec);
        if let Some(object) = new {
            let is_scheduled = old.is_some_and(|old| old.is_scheduled)
                || gang::condition(&object).is_some_and(|condition| condition.status == "True");
            self.groups.insert(key.clone(), Group { object, is_scheduled });
        }
        if has_changed {
            self.unpark_members(&key);
            self.review_group(&key);
        }
    }

    pub(super) fn has_group(&self, group: &PodGroup) -> bool {
        self.groups
            .get(&ObjectKey::of(group))
            .is_some_and(|known| known.object.metadata.uid == group.metadata.uid)
    }

    /// The pod's group, unless its profile places members one by one.
    pub(super) fn group_of(&self, pod: &PodFacts) -> Option<Arc<ObjectKey>> {
        pod.group
            .clone()
            .filter(|_| self.policy.profile_of(pod).is_some_and(|profile| profile.honours_groups))
    }

    /// The number of members that must still be placed, or the reason why none can be.
    pub(super) fn lacking(&self, key: &ObjectKey) -> Result<usize, String> {
        Ok(self.quorum(key)?.saturating_sub(self.snapshot.group_members.get(key).len()))
    }

    pub(super) async fn decide_group(
        &mut self,
        first: Arc<PodFacts>,
        key: &ObjectKey,
        clock: impl Fn() -> Instant,
    ) {
        let needed = match self.lacking(key) {
            Ok(needed) if self.queue.members(key).len() + 1 >= needed => needed,
            Ok(_) => {
                let message = format!(
                    "waiting for minCount pods from a gang to appear in scheduling queue: pod group {:?} has too few",
                    key.name
                );
                return self.park(first, Unfit::because(message));
            }
            Err(reason) => return self.park(first, Unfit::because(reason)),
        };
        let mut members = self.queue.pop_members(key, self.now);
        members.push(first.clone());
        let trial =
            Trial { policy: &self.policy, snapshot: &mut self.snapshot, rotation: &mut self.rotation };
        let plan = trial.run(&members, needed).await;
        self.now = clock();
        let obstacle = match plan {
            Ok(plan) if plan.seats.len() < needed => self.reject(plan, needed),
            Ok(plan) if plan.seats.iter().any(|seat| !seat.room.victims.is_empty()) => self.preempt_for(plan),
            Ok(Plan { seats, rest }) => {
                rest.iter().for_each(|(pod, _)| self.queue.activate(pod));
                return self.assume(seats.into_iter().map(|seat| (seat.pod, seat.placement)).collect());
            }
            Err(error) => {
                members.iter().for_each(|pod| self.fail(&pod.uid, error.clone()));
                error
            }
        };
        self.report_group(first, key, Some(obstacle));
    }

    /// Binds the ready members if they are enough, and ends the attempt of all that are not bound if too few are left.
    pub(super) fn review_group(&mut self, key: &ObjectKey) {
        let placed = self.snapshot.group_members.get(key).len();
        let Some(quorum) = self.quorum(key).ok().filter(|quorum| placed >= *quorum) else {
            let reserved: Vec<_> =
                self.ready_members.get(key).chain(self.unready_members.get(key)).cloned().collect();
            // Each failure reviews the group again, and must find none of the others.
            reserved.iter().for_each(|uid| self.set_stage(uid, None));
            let message =
                format!("pod group {:?} lost a member, or was deleted, before this pod was bound", key.name);
            return reserved.iter().for_each(|uid| self.fail(uid, message.clone()));
        };
        if placed >= quorum + self.unready_members.get(key).len() {
            let ready: Vec<_> =
                self.ready_members.get(key).filter_map(|uid| self.queue.get(uid)).cloned().collect();
            ready.iter().for_each(|pod| self.bind(pod));
            if let Some(pod) = ready.into_iter().next() {
                self.report_group(pod, key, None);
            }
        }
    }

    pub(super) fn unpark_members(&mut self, key: &ObjectKey) {
        for uid in self.queue.members(key).cloned().collect::<Vec<_>>() {
            self.queue.unpark(&uid);
        }
    }

    /// A group without a gang counts as scheduled with its first pod.
    fn quorum(&self, key: &ObjectKey) -> Result<usize, String> {
        const OFF: &str =
            "pod groups need a scheduler with --feature-gates=GenericWorkload=true,GangScheduling=true";
        ensure(self.policy.features.is_on(Gate::GenericWorkload), OFF)?;
        let group = self
            .groups
            .get(key)
            .ok_or_else(|| format!("waiting for pod group {:?} to be created", key.name))?;
        let spec = &group.object.spec;
        ensure(
            spec.scheduling_constraints.is_none() && spec.resource_claims.as_ref().is_none_or(Vec::is_empty),
            "schedulingConstraints and resourceClaims of a pod group are not supported; give its pods affinity and claims",
        )?;
        let Some(gang) = &spec.scheduling_policy.gang else { return Ok(1) };
        ensure(self.policy.features.is_on(Gate::GangScheduling), OFF).map(|()| gang.min_count.max(1) as usize)
    }

    /// Members that fit have no hints of their own; they are taken along when another tries again.
    fn reject(&mut self, Plan { seats, rest }: Plan, needed: usize) -> String {
        let summary = format!("pod group is unschedulable: {} of {needed} needed pods fit", seats.len());
        let explain = |(pod, unfit): &(Arc<PodFacts>, Unfit)| {
            format!("{summary}; pod {}: {}", pod.key.name, unfit.message)
        };
        let obstacle = rest.first().map(explain).unwrap_or_default();
        seats.into_iter().for_each(|seat| self.park(seat.pod, Unfit::because(&obstacle)));
        for member in rest {
            let message = explain(&member);
            self.park(member.0, Unfit { message, ..member.1 });
        }
        obstacle
    }

    /// Nominates every seat, so that the room of the whole gang is kept while the victims terminate.
    fn preempt_for(&mut self, Plan { seats, rest }: Plan) -> String {
        const WAITING: &str = "pod group is waiting for preemption to complete";
        for Seat { pod, placement, room } in seats {
            let victims = room.victims.into_iter().map(|(victim, _)| victim);
            let victims = victims.filter(|victim| !self.snapshot.victims.contains(&victim.uid)).collect();
            self.park(pod, Unfit { nominated: Some(placement.node), victims, ..Unfit::because(WAITING) });
        }
        rest.into_iter().for_each(|(pod, _)| self.park(pod, Unfit::because(WAITING)));
        WAITING.to_owned()
    }

    fn report_group(&mut self, pod: Arc<PodFacts>, key: &ObjectKey, obstacle: Option<String>) {
        let Some(group) = self.groups.get_mut(key).filter(|group| !group.is_scheduled) else { return };
        group.is_scheduled = obstacle.is_none();
        if gang::condition(&group.object).is_none_or(|told| Some(&told.message) != obstacle.as_ref()) {
            self.outbox.push_back(Write { pod, step: Step::Group { group: group.object.clone(), obstacle } });
        }
    }
}
