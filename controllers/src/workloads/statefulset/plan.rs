//! Plans one stateful set.
//!
//! In order (`OrderedReady`) there is one step at a time: a pod is made when all before it are available, and removed when all are, from
//! the last one down. In parallel all that is missing is made at once, and all that is too much removed.

use std::collections::BTreeMap;
use std::sync::Arc;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{is_deleting, label, name_of, reference_to};
use balsa_controller_runtime::pod::{is_available, is_terminated, phase};
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::reconcile::world::action::{Action, Announce};
use balsa_controller_runtime::target::{Deletion, Target};
use jiff::Timestamp;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{Pod, PodTemplateSpec};

use super::claims::{self, Claims};
use super::identity::{belongs, new_pod, ordinal_of, wanted};
use super::status::{self, is_on_delete, min_ready_seconds};
use crate::limits::BURST_REPLICAS;
use crate::percent::scaled;
use crate::workloads::claim::claim_if;
use crate::workloads::revision::{HASH, History, template_of};

/// Names of the revisions that pods have and shall have.
pub struct Revisions {
    pub current: String,
    pub update: String,
}

pub fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let Some(set) = world.stateful_sets.find(key) else { return Vec::new() };
    let spec = &set.spec;
    let claim = claim_if(&*set, &spec.selector, &world.pods, None, |pod| belongs(&set, pod));
    let mut actions = claim.actions;
    let mut history = History::of(world, &*set);
    actions.append(&mut history.adoptions);
    let update = match history.current() {
        Ok(revision) => revision.clone(),
        // Pods carry the name of their revision: it must be there before them.
        Err(first) if !is_deleting(&set.metadata) => {
            actions.push(*first);
            return actions;
        }
        Err(_) => return actions,
    };
    let former = set.status.as_ref().and_then(|status| status.current_revision.as_deref());
    let current = former.and_then(|name| history.find(name)).unwrap_or(&update).clone();
    let revisions = Revisions {
        current: name_of(&current.metadata).to_owned(),
        update: name_of(&update.metadata).to_owned(),
    };
    actions.extend(status::plan(&set, &claim.owned, &revisions, now));
    if is_deleting(&set.metadata) {
        return actions;
    }
    let former = template_of(&current).unwrap_or_else(|| spec.template.clone());
    let mut step = Step { world, set: &set, revisions: &revisions, former, now, actions: Vec::new() };
    step.run(&claim.owned);
    let (creates, others) =
        step.actions.into_iter().partition(|action| matches!(action, Action::Create { .. }));
    let changes = Action::apart([others, creates]);
    let is_still = !changes.writes();
    actions.push(changes);
    if is_still {
        let of_pod = |name: &str| claim.owned.iter().any(|pod| label(&pod.metadata, HASH) == Some(name));
        let is_used = |name: &str| name == revisions.current || name == revisions.update || of_pod(name);
        actions.extend(history.prune(|revision| is_used(name_of(&revision.metadata))));
    }
    actions
}

struct Step<'a> {
    world: &'a World,
    set: &'a StatefulSet,
    revisions: &'a Revisions,
    /// The template of the current revision.
    former: PodTemplateSpec,
    now: Timestamp,
    actions: Vec<Action>,
}

/// Whether the next pod may be looked at.
#[derive(PartialEq)]
enum Next {
    GoOn,
    Wait,
}

impl Step<'_> {
    fn run(&mut self, pods: &[Arc<Pod>]) {
        let wanted = wanted(self.set);
        let name = name_of(&self.set.metadata);
        let by_ordinal: BTreeMap<i32, &Arc<Pod>> =
            pods.iter().filter_map(|pod| Some((ordinal_of(name, name_of(&pod.metadata))?, pod))).collect();
        let is_ordered = !self.is_parallel();
        let mut is_waiting = false;
        for ordinal in wanted.clone() {
            if self.man(ordinal, by_ordinal.get(&ordinal).copied()) == Next::Wait {
                is_waiting = true;
                if is_ordered || self.actions.len() >= BURST_REPLICAS {
                    return;
                }
            }
        }
        let surplus = by_ordinal.iter().rev().filter(|(ordinal, _)| !wanted.contains(ordinal));
        let surplus: Vec<(i32, &Arc<Pod>)> = surplus.map(|(ordinal, pod)| (*ordinal, *pod)).collect();
        for (ordinal, pod) in &surplus {
            self.actions.extend(claims::settle_owners(self.world, self.set, pod, *ordinal));
        }
        if self.remove(&surplus) == Next::Wait || is_waiting {
            return;
        }
        let living = by_ordinal.range(wanted).map(|(_, pod)| *pod).collect();
        self.update(living);
    }

    /// One ordinal that is wanted.
    fn man(&mut self, ordinal: i32, pod: Option<&Arc<Pod>>) -> Next {
        let Some(pod) = pod else { return self.create(ordinal) };
        // Whatever the exit code: a pod that was stopped with its node also counts as succeeded.
        if is_terminated(pod) {
            if !is_deleting(&pod.metadata) {
                self.delete(pod);
            }
            return Next::Wait;
        }
        if phase(pod) == "Pending"
            && let Claims::Ready(missing) = claims::provide(self.world, self.set, Some(pod), ordinal)
        {
            self.actions.extend(missing);
        }
        self.actions.extend(claims::settle_owners(self.world, self.set, pod, ordinal));
        if self.serves(pod) { Next::GoOn } else { Next::Wait }
    }

    fn create(&mut self, ordinal: i32) -> Next {
        // A deleted claim is still in use, or was given to the pod that went: its successor gets a new one.
        let Claims::Ready(missing) = claims::provide(self.world, self.set, None, ordinal) else {
            return Next::Wait;
        };
        self.actions.extend(missing);
        let pod = if self.is_former(ordinal) {
            new_pod(self.set, &self.former, &self.revisions.current, ordinal)
        } else {
            new_pod(self.set, &self.set.spec.template, &self.revisions.update, ordinal)
        };
        let announce = self.announce("create", "SuccessfulCreate", "FailedCreate", name_of(&pod.metadata));
        self.actions.push(Action::Create { object: Box::new(pod), announce: Some(announce) });
        Next::Wait
    }

    /// Ordinals below the partition keep the former template, and so do those that a rollout has not reached.
    fn is_former(&self, ordinal: i32) -> bool {
        let start = wanted(self.set).start;
        if is_on_delete(self.set) {
            return false;
        }
        let partition = self.partition();
        let kept = partition.unwrap_or_else(|| {
            self.set.status.as_ref().and_then(|status| status.current_replicas).unwrap_or(0)
        });
        ordinal < start.saturating_add(kept)
    }

    fn partition(&self) -> Option<i32> {
        let strategy = self.set.spec.update_strategy.as_ref()?;
        strategy.rolling_update.as_ref().map(|rolling| rolling.partition.unwrap_or(0))
    }

    /// Pods above the wanted ordinals, the last one first.
    fn remove(&mut self, surplus: &[(i32, &Arc<Pod>)]) -> Next {
        if self.is_parallel() {
            let going = surplus.iter().filter(|(_, pod)| !is_deleting(&pod.metadata)).take(BURST_REPLICAS);
            going.for_each(|(_, pod)| self.delete(pod));
        } else if let Some((_, last)) = surplus.first() {
            // One that does not serve may go out of turn if it is the only one.
            let others_serve = surplus[1..].iter().all(|(_, pod)| self.serves(pod));
            if !is_deleting(&last.metadata) && (self.serves(last) || others_serve) {
                self.delete(last);
            }
        }
        if surplus.is_empty() { Next::GoOn } else { Next::Wait }
    }

    /// Replaces pods of former revisions, from the last ordinal down to the partition.
    fn update(&mut self, living: Vec<&Arc<Pod>>) {
        if is_on_delete(self.set) {
            return;
        }
        let most = self.most_unavailable(living.len());
        let unavailable = living.iter().filter(|pod| !self.serves(pod)).count();
        let partition = usize::try_from(self.partition().unwrap_or(0)).unwrap_or(0);
        let is_old = |pod: &&&Arc<Pod>| label(&pod.metadata, HASH) != Some(self.revisions.update.as_str());
        let old: Vec<&Arc<Pod>> = living.iter().skip(partition).rev().filter(is_old).copied().collect();
        for pod in old.into_iter().take(most.saturating_sub(unavailable)) {
            self.delete(pod);
        }
    }

    fn most_unavailable(&self, replicas: usize) -> usize {
        let strategy = self.set.spec.update_strategy.as_ref();
        let given = strategy.and_then(|strategy| strategy.rolling_update.as_ref()?.max_unavailable.as_ref());
        let total = i32::try_from(replicas).unwrap_or(i32::MAX);
        given.map_or(1, |given| usize::try_from(scaled(Some(given), total, false)).unwrap_or(1).max(1))
    }

    fn serves(&self, pod: &Pod) -> bool {
        !is_deleting(&pod.metadata)
            && phase(pod) == "Running"
            && is_available(pod, min_ready_seconds(self.set), self.now)
    }

    fn is_parallel(&self) -> bool {
        let policy = self.set.spec.pod_management_policy.as_deref();
        policy == Some("Parallel")
    }

    fn delete(&mut self, pod: &Arc<Pod>) {
        let announce = self.announce("delete", "SuccessfulDelete", "FailedDelete", name_of(&pod.metadata));
        let (target, options) = (Target::of(&**pod), Deletion::default());
        self.actions.push(Action::Delete { target, options, announce: Some(announce) });
    }

    fn announce(&self, verb: &str, done: &'static str, failed: &'static str, pod: &str) -> Announce {
        let set = name_of(&self.set.metadata);
        Announce {
            regarding: reference_to(self.set),
            success: (done, format!("{verb} Pod {{}} in StatefulSet {set} successful")),
            failure: (failed, format!("{verb} Pod {pod} in StatefulSet {set} failed error: ")),
        }
    }
}
