//! Queues the pods that have no node yet.
//!
//! ```text
//! add ──► active ──pop──► taken ──park──► parked ──an event may help──► backoff ──over──► active
//!                           └─────────────── back_off (a write failed) ───►┘
//! ```
//! Active pods come out by priority, then in the order in which they became active: a pod that tries again stands behind
//! those that arrived meanwhile. Timers are kept in order, and an event looks only at the pods that wait for its cause.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use balsa_base::backoff::Backoff;
use balsa_client::ObjectKey;
use tokio::time::Instant;

use crate::facts::{PodFacts, Uid};
use crate::index::Index;
use crate::metrics::{self, Pending};
use crate::plugin::{Cause, Event, Plugin};
use crate::snapshot::Snapshot;

/// Values of the label `event` in the metrics.
const FAILED: &str = "ScheduleAttemptFailure";
const FORCED: &str = "ForceActivate";

#[derive(Clone, Copy)]
pub struct Timing {
    pub backoff: Backoff,
    /// After this time a parked pod tries again without an event, in case a hint was wrong.
    pub parked_max: Duration,
}

pub struct Queue {
    /// The pods that scheduling gates keep out of the queue; they are only counted.
    pub gated: HashSet<Uid>,
    timing: Timing,
    entries: HashMap<Uid, Entry>,
    active: BTreeMap<(Reverse<i32>, Ticket), Uid>,
    timers: BTreeMap<(Instant, Ticket), Uid>,
    parked: Index<Cause, (Ticket, Uid)>,
    parked_count: usize,
    /// The pods of each PodGroup that are not taken.
    members: Index<Arc<ObjectKey>, Uid>,
    last_ticket: Ticket,
}

/// Numbers the moves between places.
type Ticket = u64;

struct Entry {
    pod: Arc<PodFacts>,
    attempts: u32,
    /// The start of the attempt that is under way.
    attempted: Option<Instant>,
    first_attempted: Option<Instant>,
    ticket: Ticket,
    place: Place,
}

enum Place {
    Active {
        priority: i32,
    },
    /// The pod is being decided on, or bound.
    Taken,
    Backoff {
        until: Instant,
    },
    Parked {
        until: Instant,
        backoff_until: Instant,
        rejecters: Vec<Arc<dyn Plugin>>,
    },
}

impl Queue {
    pub fn new(timing: Timing) -> Self {
        Self {
            timing,
            entries: HashMap::new(),
            active: BTreeMap::new(),
            timers: BTreeMap::new(),
            parked: Index::default(),
            parked_count: 0,
            members: Index::default(),
            gated: HashSet::new(),
            last_ticket: 0,
        }
    }

    pub fn get(&self, uid: &str) -> Option<&Arc<PodFacts>> {
        self.entries.get(uid).map(|entry| &entry.pod)
    }

    /// Adds a pod, or replaces its state and returns the former one. A known pod keeps its place.
    pub fn put(&mut self, pod: Arc<PodFacts>) -> Option<Arc<PodFacts>> {
        if let Some(entry) = self.entries.get_mut(&pod.uid) {
            return Some(std::mem::replace(&mut entry.pod, pod));
        }
        self.entries.insert(
            pod.uid.clone(),
            Entry {
                pod: pod.clone(),
                attempts: 0,
                attempted: None,
                first_attempted: None,
                ticket: 0,
                place: Place::Taken,
            },
        );
        self.enter(&pod.uid, Place::Active { priority: pod.priority }, "UnschedulablePodAdd");
        None
    }

    pub fn remove(&mut self, uid: &str) -> Option<Arc<PodFacts>> {
        self.shift(uid, Place::Taken);
        self.entries.remove(uid).map(|entry| entry.pod)
    }

    /// The next pod to decide on. It stays taken until it is parked, backs off or is removed.
    pub fn pop(&mut self, now: Instant) -> Option<Arc<PodFacts>> {
        let (_, uid) = self.active.pop_first()?;
        Some(self.take(&uid, now))
    }

    pub fn members(&self, group: &ObjectKey) -> impl ExactSizeIterator<Item = &Uid> + use<'_> {
        self.members.get(group)
    }

    /// Takes the other pods of a group along, wherever they wait.
    pub fn pop_members(&mut self, group: &ObjectKey, now: Instant) -> Vec<Arc<PodFacts>> {
        let members: Vec<_> = self.members(group).cloned().collect();
        members.iter().map(|uid| self.take(uid, now)).collect()
    }

    pub fn first_attempted(&self, uid: &str) -> Option<Instant> {
        self.entries.get(uid)?.first_attempted
    }

    /// Returns the number of the pod's attempt and its start, once.
    pub fn end_attempt(&mut self, uid: &str) -> Option<(u32, Instant)> {
        let entry = self.entries.get_mut(uid)?;
        Some((entry.attempts, entry.attempted.take()?))
    }

    /// Lets a pod that is not assumed try without a back-off.
    pub fn activate(&mut self, pod: &PodFacts) {
        self.enter(&pod.uid, Place::Active { priority: pod.priority }, FORCED);
    }

    /// The pod waits until one of the plugins that rejected it sees a reason to try again.
    pub fn park(&mut self, uid: &str, rejecters: Vec<Arc<dyn Plugin>>, now: Instant) {
        let backoff_until = now + self.backoff(uid);
        let until = backoff_until.max(now + self.timing.parked_max);
        self.enter(uid, Place::Parked { until, backoff_until, rejecters }, FAILED);
    }

    pub fn back_off(&mut self, uid: &str, now: Instant) {
        self.enter(uid, Place::Backoff { until: now + self.backoff(uid) }, FAILED);
    }

    /// Lets a parked pod try again when its back-off is over.
    pub fn unpark(&mut self, uid: &str) {
        self.wake(uid, FORCED);
    }

    /// Unparks the pods that the event may help.
    pub fn notify(&mut self, event: Event<'_>, snapshot: &Snapshot) {
        let cause = event.cause();
        let helped = self.parked.get(&cause).map(|(_, uid)| uid).filter(|uid| {
            let Entry { pod, place: Place::Parked { rejecters, .. }, .. } = &self.entries[*uid] else {
                return false;
            };
            rejecters
                .iter()
                .any(|plugin| plugin.causes().contains(&cause) && plugin.may_help(pod, event, snapshot))
        });
        for uid in helped.cloned().collect::<Vec<_>>() {
            self.wake(&uid, label_of(cause));
        }
    }

    pub fn next_timer(&self) -> Option<Instant> {
        self.timers.first_key_value().map(|((moment, _), _)| *moment)
    }

    /// Makes the pods active whose time has come.
    pub fn promote(&mut self, now: Instant) {
        while let Some(timer) = self.timers.first_entry().filter(|timer| timer.key().0 <= now) {
            let uid = timer.remove();
            let Entry { pod, place, .. } = &self.entries[&uid];
            let event = if place.is_parked() { "UnschedulableTimeout" } else { "BackoffComplete" };
            self.enter(&uid, Place::Active { priority: pod.priority }, event);
        }
    }

    pub fn pending(&self) -> Pending {
        Pending {
            active: self.active.len(),
            backoff: self.timers.len() - self.parked_count,
            unschedulable: self.parked_count,
            gated: self.gated.len(),
        }
    }

    fn take(&mut self, uid: &str, now: Instant) -> Arc<PodFacts> {
        self.shift(uid, Place::Taken);
        let entry = self.entries.get_mut(uid).expect("every indexed pod has an entry");
        (entry.attempts, entry.attempted) = (entry.attempts.saturating_add(1), Some(now));
        entry.first_attempted.get_or_insert(now);
        entry.pod.clone()
    }

    fn wake(&mut self, uid: &str, event: &'static str) {
        if let Some(Entry { place: Place::Parked { backoff_until, .. }, .. }) = self.entries.get(uid) {
            self.enter(uid, Place::Backoff { until: *backoff_until }, event);
        }
    }

    fn enter(&mut self, uid: &str, place: Place, event: &'static str) {
        match place {
            Place::Active { .. } => metrics::incoming("active", event),
            Place::Backoff { .. } => metrics::incoming("backoff", event),
            Place::Parked { .. } => metrics::incoming("unschedulable", event),
            Place::Taken => {}
        }
        self.shift(uid, place);
    }

    /// Doubles with each attempt.
    fn backoff(&self, uid: &str) -> Duration {
        let doublings = self.entries.get(uid).map_or(0, |entry| entry.attempts.saturating_sub(1));
        self.timing.backoff.nth(doublings)
    }

    /// Moves a pod, and keeps the indexes in step.
    fn shift(&mut self, uid: &str, place: Place) {
        let Some(entry) = self.entries.get_mut(uid) else { return };
        self.last_ticket += 1;
        let (uid, old, new) = (entry.pod.uid.clone(), entry.ticket, self.last_ticket);
        match entry.place {
            Place::Active { priority } => self.active.remove(&(Reverse(priority), old)),
            Place::Backoff { until } | Place::Parked { until, .. } => self.timers.remove(&(until, old)),
            Place::Taken => None,
        };
        match place {
            Place::Active { priority } => self.active.insert((Reverse(priority), new), uid.clone()),
            Place::Backoff { until } | Place::Parked { until, .. } => {
                self.timers.insert((until, new), uid.clone())
            }
            Place::Taken => None,
        };
        entry.place.causes().for_each(|cause| self.parked.remove(cause, &(old, uid.clone())));
        place.causes().for_each(|cause| self.parked.insert(*cause, (new, uid.clone())));
        self.parked_count =
            self.parked_count + usize::from(place.is_parked()) - usize::from(entry.place.is_parked());
        match &entry.pod.group {
            Some(group) if matches!(place, Place::Taken) => self.members.remove(group, &uid),
            Some(group) => self.members.insert(group.clone(), uid),
            None => {}
        }
        (entry.ticket, entry.place) = (new, place);
    }
}

impl Place {
    fn is_parked(&self) -> bool {
        matches!(self, Place::Parked { .. })
    }

    fn causes(&self) -> impl Iterator<Item = &'static Cause> {
        let rejecters = if let Place::Parked { rejecters, .. } = self { rejecters.as_slice() } else { &[] };
        rejecters.iter().flat_map(|plugin| plugin.causes())
    }
}

fn label_of(cause: Cause) -> &'static str {
    match cause {
        Cause::Node => "NodeUpdate",
        Cause::PodCame => "AssignedPodAdd",
        Cause::PodLeft => "AssignedPodDelete",
        Cause::Namespace => "NamespaceUpdate",
        Cause::Storage => "StorageUpdate",
        Cause::Devices => "DeviceUpdate",
        Cause::DeviceClass => "DeviceClassUpdate",
    }
}
