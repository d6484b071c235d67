//! Runs the work queue and the reconcile loop of every controller.
//!
//! ```text
//! change ──keys()──► queue ──worker──► plan(World, key, now) ──► act ──► wait until the World has it ──► done
//!    ▲                 ▲                                          │
//!    └── feeds         └── back-off (conflict, error), look again ┘
//! ```
//! Promised: one key is never planned twice at a time; a key whose actions wrote something is planned again only when the
//! World contains these writes, so a stale World never creates twice (KEP-5647). A change that arrives while its key
//! is being planned is planned again afterwards. A key whose work was cut short, by a lost leadership or a panic, is planned
//! again. No key is planned without a pause for ever, even if another client undoes each write at once.

use std::collections::HashMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use balsa_client::{ObjectKey, WorkQueue};
use futures::FutureExt;
use jiff::Timestamp;
use parking_lot::Mutex;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tracing::{Instrument, debug, error, error_span, warn};

use crate::limits::{LOOK_AGAIN_MIN, REST_MAX, REST_STEP, WRITES_WITHOUT_REST};
use crate::metrics;
use crate::reconcile::act::{Actor, Outcome};
use crate::reconcile::cause;
use crate::reconcile::world::action::Action;
use crate::reconcile::world::{Change, World};
use crate::upstream_names::UpstreamNames;

/// A controller is a row: who looks again because of a change, and what is to be done for a key.
#[derive(Clone, Copy)]
pub struct Controller {
    /// The stock name, as `--controllers` takes it.
    pub name: &'static str,
    /// Keys worked on side by side.
    pub workers: usize,
    pub keys: &'static KeysFn,
    pub plan: &'static PlanFn,
}

pub type KeysFn = dyn Fn(&World, &Change) -> Vec<ObjectKey> + Sync;
pub type PlanFn = dyn Fn(&World, &ObjectKey, Timestamp) -> Vec<Action> + Sync;

/// A controller with its queue.
struct Lane {
    controller: Controller,
    queue: WorkQueue<ObjectKey>,
    /// How many plans in a row have written, for each key whose last one did.
    streaks: Mutex<HashMap<ObjectKey, u32>>,
}

pub struct Driver {
    world: Arc<World>,
    lanes: Vec<Arc<Lane>>,
}

impl Driver {
    pub fn new(world: Arc<World>, controllers: Vec<Controller>) -> Self {
        let lane = |controller: Controller| {
            let name = UpstreamNames::of(controller.name).map_or(controller.name, |names| names.queue);
            Arc::new(Lane {
                controller,
                queue: WorkQueue::observed(metrics::queue(name)),
                streaks: Mutex::default(),
            })
        };
        Self { world, lanes: controllers.into_iter().map(lane).collect() }
    }

    /// Turns changes into keys until the feeds end. Runs also while another process leads: the queues hold each
    /// key once, so they are bounded by the number of objects, and a new leader starts warm.
    pub async fn dispatch(&self, mut changes: mpsc::Receiver<Change>) {
        while let Some(change) = changes.recv().await {
            self.take_in(&change);
        }
    }

    pub(crate) fn take_in(&self, change: &Change) {
        for lane in &self.lanes {
            lane.take_in(&self.world, change);
        }
    }

    /// Works on the queues until `shutdown`.
    pub async fn work(&self, actor: Actor, shutdown: CancellationToken) {
        let mut workers = self.spawn_workers(&actor, &shutdown);
        while workers.join_next().await.is_some() {}
        // Without a selected controller there are no workers, but the lease is held all the same.
        shutdown.cancelled().await;
    }

    /// Not async, so that this crate compiles the workers, and not the caller of [`Driver::work`].
    fn spawn_workers(&self, actor: &Actor, shutdown: &CancellationToken) -> JoinSet<()> {
        let mut workers = JoinSet::new();
        for lane in &self.lanes {
            let actor = actor.of(lane.controller.name);
            for _ in 0..lane.controller.workers {
                workers.spawn(worker(lane.clone(), self.world.clone(), actor.clone(), shutdown.clone()));
            }
        }
        workers
    }
}

impl Lane {
    /// A panic here would leave every controller without changes.
    fn take_in(&self, world: &World, change: &Change) {
        match catch_unwind(AssertUnwindSafe(|| (self.controller.keys)(world, change))) {
            Ok(keys) => keys.into_iter().for_each(|key| self.queue.add(key)),
            Err(_) => error!(controller = self.controller.name, ?change, "a change was lost to a panic"),
        }
    }

    /// The pause after a plan: none, unless the key has written many times in a row.
    fn rest(&self, key: &ObjectKey, wrote: bool) -> Duration {
        let mut streaks = self.streaks.lock();
        if !wrote {
            streaks.remove(key);
            return Duration::ZERO;
        }
        let streak = streaks.entry(key.clone()).or_default();
        *streak = streak.saturating_add(1);
        (REST_STEP * (*streak / WRITES_WITHOUT_REST)).min(REST_MAX)
    }
}

/// A key that was taken out of its queue. It is given back however the work on it ends; if that was cut short, it is
/// looked at again.
struct ActiveKey<'a> {
    queue: &'a WorkQueue<ObjectKey>,
    key: ObjectKey,
    /// Set at the end of the work: how long the key rests.
    rest: Option<Duration>,
}

impl Drop for ActiveKey<'_> {
    fn drop(&mut self) {
        match self.rest {
            None => self.queue.add_rate_limited(self.key.clone()),
            Some(Duration::ZERO) => {}
            Some(rest) => {
                let (queue, key) = (self.queue.clone(), self.key.clone());
                // Changes that arrive meanwhile are remembered: to the queue the key is still in hand.
                balsa_base::task::spawn(async move {
                    tokio::time::sleep(rest).await;
                    queue.done(&key);
                });
                return;
            }
        }
        self.queue.done(&self.key);
    }
}

async fn worker(lane: Arc<Lane>, world: Arc<World>, actor: Actor, shutdown: CancellationToken) {
    loop {
        // A plan without writes never waits. A new leader has one for each object, and must renew its lease meanwhile.
        tokio::task::yield_now().await;
        let key = tokio::select! {
            biased;
            () = shutdown.cancelled() => return,
            key = lane.queue.next() => key,
        };
        let Some(key) = key else { return };
        // At the level of errors, so that no filter takes the fields away from the lines that it lets through.
        let span = error_span!("reconcile", controller = lane.controller.name, %key);
        let mut active = ActiveKey { queue: &lane.queue, key: key.clone(), rest: None };
        tokio::select! {
            // A process that has lost its lease sends no further request.
            biased;
            () = shutdown.cancelled() => {}
            rest = reconcile(&lane, &world, &actor, &key).instrument(span) => active.rest = rest,
        }
    }
}

/// Plans and acts; returns how long the key rests, or nothing if the work was cut short by a panic.
async fn reconcile(lane: &Lane, world: &World, actor: &Actor, key: &ObjectKey) -> Option<Duration> {
    let work = async {
        let actions = (lane.controller.plan)(world, key, (world.clock)());
        cause::of(lane.controller.name, world, key).scope(actor.act(actions)).await
    };
    // Named again for log formats that leave out the fields of spans.
    let controller = lane.controller.name;
    let Ok(result) = AssertUnwindSafe(work).catch_unwind().await else {
        error!(controller, %key, "a panic; again after back-off");
        return None;
    };
    match result {
        Ok(Outcome { look_again, planned_anew, wrote }) => {
            if planned_anew {
                lane.queue.add_rate_limited(key.clone());
            } else {
                lane.queue.forget(key);
            }
            if let Some(after) = look_again {
                lane.queue.add_after(key.clone(), after.max(LOOK_AGAIN_MIN));
            }
            Some(lane.rest(key, wrote))
        }
        Err(error) => {
            if error.is_expected() {
                debug!(controller, %key, error = error.chain(), "planned on an older state; again");
            } else {
                warn!(controller, %key, error = error.chain(), "an action failed; again after back-off");
            }
            lane.queue.add_rate_limited(key.clone());
            Some(Duration::ZERO)
        }
    }
}
