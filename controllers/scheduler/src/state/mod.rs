//! Turns changes, time and the results of writes into new writes.
//!
//! Invariant: an assumed pod is in the snapshot, is taken in the queue, and has a [`Stage`]. It leaves the last two when the
//! watch shows it bound, and all three when it is deleted.

mod assumed;
mod groups;
mod holds;
mod intake;

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use balsa_base::flags::kubernetes::Gate;
use balsa_client::ObjectKey;
use tokio::time::Instant;
use tracing::{Instrument, debug, error_span, warn};

use self::assumed::Stage;
pub use self::intake::{Intake, Kinds, watched_kinds};
use crate::act::{Failure, Outcome, Report, Step, Write};
use crate::config::Policy;
use crate::decide::{Decision, Rotation, Unfit, decide};
use crate::devices::lacks_claim;
use crate::facts::{Footprint, PodFacts, Uid};
use crate::index::Index;
use crate::metrics::{self, Pending, Status};
use crate::plugin::Event;
use crate::queue::Queue;
use crate::snapshot::Snapshot;

pub struct State {
    /// The writes that are due. The caller reports the end of each to [`State::finish`].
    pub outbox: VecDeque<Write>,
    /// The writes that are due later.
    delayed: BTreeMap<Instant, Vec<Write>>,
    pub policy: Arc<Policy>,
    now: Instant,
    snapshot: Snapshot,
    queue: Queue,
    rotation: Rotation,
    assumed: HashMap<Uid, Stage>,
    /// The deadlines of the pods in [`Stage::Reserved`].
    deadlines: BTreeSet<(Instant, Uid)>,
    groups: HashMap<ObjectKey, groups::Group>,
    /// The members of each group in [`Stage::Reserved`], without and with a deadline.
    ready_members: Index<Arc<ObjectKey>, Uid>,
    unready_members: Index<Arc<ObjectKey>, Uid>,
}

impl State {
    pub fn new(policy: Arc<Policy>, now: Instant) -> Self {
        let mut snapshot = Snapshot::default();
        snapshot.devices.ignores_taints = !policy.features.is_on(Gate::DraDeviceTaints);
        Self {
            outbox: VecDeque::new(),
            queue: Queue::new(policy.timing),
            policy,
            now,
            snapshot,
            rotation: Rotation::default(),
            assumed: HashMap::new(),
            deadlines: BTreeSet::new(),
            delayed: BTreeMap::new(),
            groups: HashMap::new(),
            ready_members: Index::default(),
            unready_members: Index::default(),
        }
    }

    /// Sets the clock, and ends the waits that are over.
    pub fn advance(&mut self, now: Instant) {
        self.now = now;
        self.queue.promote(now);
        while let Some((_, uid)) = self.deadlines.first().filter(|(deadline, _)| *deadline <= now).cloned() {
            self.check_reservation(&uid);
        }
        while let Some(due) = self.delayed.first_entry().filter(|writes| *writes.key() <= now) {
            self.outbox.extend(due.remove());
        }
    }

    pub fn next_timer(&self) -> Option<Instant> {
        let deadline = self.deadlines.first().map(|(deadline, _)| *deadline);
        [deadline, self.delayed.keys().next().copied(), self.queue.next_timer()].into_iter().flatten().min()
    }

    pub fn pending(&self) -> Pending {
        self.queue.pending()
    }

    /// Decides on the first active pod; false if there is none. `clock` is read afterwards: an extender that takes longer
    /// than a back-off would otherwise make the same pod the first again, for ever.
    pub async fn decide_next(&mut self, clock: impl Fn() -> Instant) -> bool {
        let Some(pod) = self.queue.pop(self.now) else { return false };
        let span = error_span!("reconcile", controller = "scheduler", key = %pod.key);
        if let Some(group) = self.group_of(&pod).filter(|group| self.lacking(group) != Ok(0)) {
            self.decide_group(pod, &group, clock).instrument(span).await;
            return true;
        }
        let decision = decide(&self.policy, &pod, &self.snapshot, &mut self.rotation).instrument(span).await;
        let began = std::mem::replace(&mut self.now, clock());
        metrics::decided(self.now - began);
        match decision {
            Ok(Decision::Place(placement)) => self.assume(vec![(pod, placement)]),
            Ok(Decision::Wait(unfit)) => self.park(pod, unfit),
            Err(message) => self.fail(&pod.uid, message),
        }
        true
    }

    pub fn finish(&mut self, Write { pod, step }: Write, outcome: Outcome) {
        match (step, outcome) {
            (Step::Bind { .. }, Ok(_)) => self.acknowledge(&pod.uid),
            (Step::Bind { node }, Err(failure)) => {
                // The rest of its gang may run already, so its room is kept.
                let kept = self.group_of(&pod).map(|_| node);
                self.fail_keeping(&pod.uid, format!("binding rejected: {}", failure.message), kept);
            }
            (Step::Reserve(assumption), outcome) => self.finish_reserve(pod, assumption, outcome),
            (Step::Release(grant), Ok(_)) => self.finish_release(&pod, &grant),
            // The next attempt writes an obstacle anew, and a deleted group needs no condition.
            (Step::Group { group, obstacle }, Err(failure))
                if obstacle.is_some() || !self.has_group(&group) =>
            {
                debug!(pod = %pod.key, error = failure.message, "the condition was not written to the pod's group");
            }
            (step @ (Step::Release(_) | Step::Group { .. }), Err(failure)) => {
                warn!(pod = %pod.key, error = failure.message, "a write to the pod's claim or group failed; again after a pause");
                self.write_after(self.policy.timing.backoff.first, Write { pod, step });
            }
            (Step::Report(report), Err(Failure { message: error, .. })) => {
                if report.victims.is_empty() {
                    debug!(pod = %pod.key, error, "the reason was not written to the pod");
                } else {
                    warn!(pod = %pod.key, error, "a preemption failed; again after back-off");
                }
                for victim in &report.victims {
                    self.snapshot.victims.remove(&victim.uid);
                }
                self.queue.unpark(&pod.uid);
            }
            (Step::Group { .. } | Step::Report(_), Ok(_)) => {}
        }
    }

    fn park(&mut self, pod: Arc<PodFacts>, unfit: Unfit) {
        let Unfit { message, rejecters, nominated, victims, idle_claim } = unfit;
        debug!(pod = %pod.key, reason = message, nominated, "fits nowhere");
        self.end_attempt(&pod.uid, Status::Unschedulable);
        self.nominate(&pod.footprint, nominated.as_deref());
        if let Some(node) = nominated.as_ref().filter(|_| !victims.is_empty()) {
            metrics::preemption(victims.len());
            self.snapshot.victims.extend(victims.iter().map(|victim| victim.uid.clone()));
            let outranked = self.snapshot.nominations.on(node).filter(|other| other.priority < pod.priority);
            for other in outranked.cloned().collect::<Vec<_>>() {
                self.nominate(&other, None);
                self.queue.unpark(&other.uid);
            }
        }
        if let Some(grant) = idle_claim {
            self.release_idle_claim(pod.clone(), grant);
        }
        self.queue.park(&pod.uid, rejecters, self.now);
        // A stale nomination must still be removed from the status.
        let is_event_only = pod.nominated_node().is_none()
            && self.policy.profile_of(&pod).is_some_and(|profile| profile.awaits_claims)
            && lacks_claim(&pod, &self.snapshot.devices);
        let report = Report { reason: "Unschedulable", message, nominated, victims, is_event_only };
        self.outbox.push_back(Write { pod, step: Step::Report(report) });
    }

    /// Gives up this attempt, unless the watch has meanwhile shown the pod bound or deleted.
    fn fail(&mut self, uid: &Uid, message: String) {
        self.fail_keeping(uid, message, None);
    }

    fn fail_keeping(&mut self, uid: &Uid, message: String, node: Option<String>) {
        let Some(pod) = self.queue.get(uid).cloned() else { return };
        warn!(pod = %pod.key, error = message, "scheduling failed; again after back-off");
        self.time_pre_bind(&pod, Status::Error);
        self.end_attempt(uid, Status::Error);
        self.release(uid);
        let nominated = node.or_else(|| pod.nominated_node().map(str::to_owned));
        self.nominate(&pod.footprint, nominated.as_deref());
        self.queue.back_off(uid, self.now);
        let report = Report {
            reason: "SchedulerError",
            message,
            nominated,
            victims: Vec::new(),
            is_event_only: false,
        };
        self.outbox.push_back(Write { pod, step: Step::Report(report) });
    }

    fn end_attempt(&mut self, uid: &str, status: Status) {
        if let Some((number, began)) = self.queue.end_attempt(uid)
            && let Some(profile) = self.queue.get(uid).and_then(|pod| self.policy.profile_of(pod))
        {
            metrics::attempt(profile.name, status, number, self.now - began);
            if let (Status::Success, Some(first)) = (status, self.queue.first_attempted(uid)) {
                metrics::scheduled(self.now - first);
            }
        }
    }

    fn write_after(&mut self, delay: Duration, write: Write) {
        self.delayed.entry(self.now + delay).or_default().push(write);
    }

    fn nominate(&mut self, pod: &Arc<Footprint>, node: Option<&str>) {
        if let Some(former) =
            self.snapshot.nominations.set(pod, node).filter(|former| Some(former.as_str()) != node)
        {
            self.notify_left(pod, &former);
        }
    }

    fn notify_left(&mut self, pod: &Footprint, node: &str) {
        self.queue.notify(Event::PodLeft(pod, self.snapshot.node(node)), &self.snapshot);
    }

    /// A pod that is nominated for a node tries again whatever its hints say: if its room went to a more important pod, or
    /// the node is gone, it has to preempt elsewhere.
    fn unpark_nominated(&mut self, node: &str) {
        self.snapshot.nominations.on(node).for_each(|pod| self.queue.unpark(&pod.uid));
    }
}
