//! The scheduler's state: changes, time and the results of writes go in; writes come out.
//!
//! Invariant: an assumed pod is in the snapshot, is taken in the queue, and has a [`Stage`]. It leaves the last two when the
//! watch shows it bound, and all three when it is deleted.

mod assumed;
mod intake;

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::sync::Arc;

use tokio::time::Instant;
use tracing::{Instrument, debug, error_span, warn};

use self::assumed::Stage;
pub use self::intake::{Intake, Kinds, watched_kinds};
use super::act::{Report, Step, Write};
use super::config::Policy;
use super::decide::{Decision, Rotation, Unfit, decide};
use super::plugin::Event;
use super::queue::Queue;
use super::snapshot::{PodFacts, Snapshot, Uid};

pub struct State {
    /// The writes that are due. The caller reports the end of each to [`State::finish`].
    pub outbox: VecDeque<Write>,
    policy: Arc<Policy>,
    now: Instant,
    snapshot: Snapshot,
    queue: Queue,
    rotation: Rotation,
    assumed: HashMap<Uid, Stage>,
    /// The deadlines of the pods in [`Stage::Reserved`].
    deadlines: BTreeSet<(Instant, Uid)>,
}

impl State {
    pub fn new(policy: Arc<Policy>, now: Instant) -> Self {
        Self {
            outbox: VecDeque::new(),
            queue: Queue::new(policy.timing),
            policy,
            now,
            snapshot: Snapshot::default(),
            rotation: Rotation::default(),
            assumed: HashMap::new(),
            deadlines: BTreeSet::new(),
        }
    }

    /// Sets the clock, and ends the waits that are over.
    pub fn advance(&mut self, now: Instant) {
        self.now = now;
        self.queue.promote(now);
        while let Some((_, uid)) = self.deadlines.first().filter(|(deadline, _)| *deadline <= now).cloned() {
            self.fail_reservation(&uid, "context deadline exceeded");
        }
    }

    pub fn next_timer(&self) -> Option<Instant> {
        self.deadlines.first().map(|(deadline, _)| *deadline).into_iter().chain(self.queue.next_timer()).min()
    }

    /// Decides on the first active pod; false if there is none. `clock` is read afterwards: an extender that takes longer
    /// than a back-off would otherwise make the same pod the first again, for ever.
    pub async fn decide_next(&mut self, clock: impl Fn() -> Instant) -> bool {
        let Some(pod) = self.queue.pop() else { return false };
        let span = error_span!("reconcile", controller = "scheduler", key = %pod.key);
        let decision = decide(&self.policy, &pod, &self.snapshot, &mut self.rotation).instrument(span).await;
        self.now = clock();
        match decision {
            Ok(Decision::Place { node, reservations }) => self.assume(pod, node, reservations),
            Ok(Decision::Wait(unfit)) => self.park(pod, unfit),
            Err(message) => self.fail(&pod.uid, message),
        }
        true
    }

    pub fn finish(&mut self, Write { pod, step }: Write, result: Result<(), String>) {
        match (step, result) {
            (Step::Bind { .. }, Ok(())) => self.acknowledge(&pod.uid),
            (Step::Bind { .. }, Err(error)) => self.fail(&pod.uid, format!("binding rejected: {error}")),
            (Step::Reserve(assumption), Err(error)) => {
                self.fail_reservation(&pod.uid, &error);
                self.take_back(assumption);
            }
            (Step::Report(report), Err(error)) => {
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
            (Step::Reserve(_) | Step::Report(_), Ok(())) => {}
        }
    }

    fn park(&mut self, pod: Arc<PodFacts>, Unfit { message, rejecters, nominated, victims }: Unfit) {
        debug!(pod = %pod.key, reason = message, nominated, "fits nowhere");
        self.nominate(&pod, nominated.as_deref());
        if let Some(node) = nominated.as_ref().filter(|_| !victims.is_empty()) {
            self.snapshot.victims.extend(victims.iter().map(|victim| victim.uid.clone()));
            let outranked = self.snapshot.nominations.on(node).filter(|other| other.priority < pod.priority);
            for other in outranked.cloned().collect::<Vec<_>>() {
                self.nominate(&other, None);
                self.queue.unpark(&other.uid);
            }
        }
        self.queue.park(&pod.uid, rejecters, self.now);
        let report = Report { reason: "Unschedulable", message, nominated, victims };
        self.outbox.push_back(Write { pod, step: Step::Report(report) });
    }

    /// Gives up this attempt, unless the watch has meanwhile shown the pod bound or deleted.
    fn fail(&mut self, uid: &Uid, message: String) {
        let Some(pod) = self.queue.get(uid).cloned() else { return };
        warn!(pod = %pod.key, error = message, "scheduling failed; again after back-off");
        self.release(uid);
        self.nominate(&pod, pod.nominated_node());
        self.queue.back_off(uid, self.now);
        let nominated = pod.nominated_node().map(str::to_owned);
        let report = Report { reason: "SchedulerError", message, nominated, victims: Vec::new() };
        self.outbox.push_back(Write { pod, step: Step::Report(report) });
    }

    fn nominate(&mut self, pod: &Arc<PodFacts>, node: Option<&str>) {
        if let Some(former) =
            self.snapshot.nominations.set(pod, node).filter(|former| Some(former.as_str()) != node)
        {
            self.notify_left(pod, &former);
        }
    }

    fn notify_left(&mut self, pod: &PodFacts, node: &str) {
        self.queue.notify(Event::PodLeft(pod, self.snapshot.node(node)), &self.snapshot);
    }

    /// A pod that is nominated for a node tries again whatever its hints say: if its room went to a more important pod, or
    /// the node is gone, it has to preempt elsewhere.
    fn unpark_nominated(&mut self, node: &str) {
        self.snapshot.nominations.on(node).for_each(|pod| self.queue.unpark(&pod.uid));
    }
}
