//! Runs experiments and schedules, on the control plane that holds the lease.

mod install;
mod machines;
mod observe;
mod orders;
mod plan;
mod schedule;
mod site;
mod step;

use std::collections::HashMap;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, anyhow};
use balsa_client::{Cause, Client, LeaseLock, Reflector, Resource, Scope, Store};
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt, stream};
use jiff::Timestamp;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use crate::api::{ClusterExperiment, ClusterSchedule, Experiment, HasStatus, Object, Schedule, Strike};
pub use crate::fleet::{Machine, Voter};
use crate::limits::{DURATION, PARALLEL_RUNS, PATIENCE, TICK};
pub use install::install;
pub use site::Site;
use step::Step;

const NAME: &str = "chaos-controller";

struct Controller {
    client: Client,
    experiments: Store<Experiment>,
    schedules: Store<Schedule>,
    strikes: Store<Strike>,
    cluster_experiments: Store<ClusterExperiment>,
    cluster_schedules: Store<ClusterSchedule>,
}

/// Runs until it is dropped. `identity` is the machine's name.
pub fn run(client: Client, identity: String, site: Box<dyn Site>) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        loop {
            let lock = LeaseLock::new(client.clone(), "kube-system", &format!("balsa-{NAME}"), &identity);
            let work = |leading: CancellationToken| async {
                leading.run_until_cancelled_owned(lead(client.clone(), &*site)).await.unwrap_or_default()
            };
            lock.run(work, CancellationToken::new()).await;
        }
    })
}

async fn lead(client: Client, site: &dyn Site) {
    let (changed, stop) = (Arc::new(Notify::new()), CancellationToken::new());
    let _stops_watches = stop.drop_guard_ref();
    let controller = Controller {
        experiments: follow(&client, &changed, &stop).await,
        schedules: follow(&client, &changed, &stop).await,
        cluster_experiments: follow(&client, &changed, &stop).await,
        cluster_schedules: follow(&client, &changed, &stop).await,
        strikes: follow(&client, &changed, &stop).await,
        client,
    };
    loop {
        let idle = controller.round(site).await;
        tokio::time::sleep(TICK).await;
        tokio::time::timeout(idle.saturating_sub(TICK), changed.notified()).await.ok();
    }
}

async fn follow<K: Resource>(client: &Client, changed: &Arc<Notify>, stop: &CancellationToken) -> Store<K> {
    let mut reflector = Reflector::new(client.clone(), Scope::default());
    let (store, mut events, changed) = (reflector.store(), reflector.subscribe(), changed.clone());
    balsa_base::task::spawn(reflector.run(stop.clone()));
    balsa_base::task::spawn(async move {
        while events.recv().await.is_some() {
            changed.notify_one();
        }
    });
    store.wait_synced().await;
    store
}

impl Controller {
    /// Returns how long there is nothing to do, unless an object changes.
    async fn round(&self, site: &dyn Site) -> Duration {
        let mut strikes = HashMap::<String, Vec<_>>::new();
        for strike in self.strikes.list() {
            strikes.entry(strike.spec.field("experiment").unwrap_or_default()).or_default().push(strike);
        }
        let (mut experiments, mut running, mut steps) =
            (self.experiments.list(), HashMap::<&str, usize>::new(), Vec::new());
        experiments.extend(
            self.cluster_experiments
                .list()
                .iter()
                .filter(|one| !one.is_finished())
                .map(|one| Arc::new(one.cast())),
        );
        experiments.sort_by_key(|experiment| (experiment.status.is_none(), experiment.created()));
        for experiment in experiments.iter().filter(|experiment| !experiment.is_finished()) {
            let ahead = *running.entry(experiment.namespace()).and_modify(|count| *count += 1).or_default();
            let mut own = strikes.remove(experiment.uid()).unwrap_or_default();
            own.sort_by(|one, other| one.name().cmp(other.name()));
            let step = Step {
                client: &self.client,
                site,
                experiment: Experiment::clone(experiment),
                strikes: own,
                ahead,
            };
            steps.push(attempt(experiment, step.take()));
        }
        let idle = if steps.is_empty() && strikes.is_empty() { DURATION } else { Duration::ZERO };
        stream::iter(steps).buffer_unordered(PARALLEL_RUNS).count().await;
        // Their experiment has finished or is gone.
        for strike in Vec::from_iter(
            strikes.into_values().flatten().filter(|strike| strike.metadata.deletion_timestamp.is_none()),
        ) {
            attempt(&strike, async {
                Ok(self
                    .client
                    .delete::<Strike>(strike.namespace(), strike.name(), &step::only(strike.uid()))
                    .await?)
            })
            .await;
        }
        idle.min(self.repeat(&self.schedules, &self.experiments).await)
            .min(self.repeat(&self.cluster_schedules, &self.cluster_experiments).await)
    }

    /// Returns the time until the next schedule is due.
    async fn repeat<const OF_CLUSTER: bool>(
        &self,
        schedules: &Store<Schedule<OF_CLUSTER>>,
        experiments: &Store<Experiment<OF_CLUSTER>>,
    ) -> Duration {
        let (experiments, mut idle) = (experiments.list(), DURATION);
        for schedule in schedules.list() {
            let due = attempt(&schedule, schedule::advance(&self.client, &schedule, &experiments))
                .await
                .unwrap_or(Some(Timestamp::now()));
            idle = due.map_or(idle, |due| {
                idle.min(due.duration_since(Timestamp::now()).try_into().unwrap_or_default())
            });
        }
        idle
    }
}

/// Returns `None` after a failure. The next round tries again.
async fn attempt<S: HasStatus, const OF_CLUSTER: bool, T>(
    object: &Object<S, OF_CLUSTER>,
    work: impl Future<Output = Result<T>>,
) -> Option<T> {
    // A panic would stop the machine, and do so again at each start.
    let work = AssertUnwindSafe(work)
        .catch_unwind()
        .map(|ended| ended.unwrap_or_else(|_| Err(anyhow!("it panicked"))));
    let outcome = tokio::time::timeout(PATIENCE, Cause::new(NAME, &object.metadata).scope(work)).await;
    let is_race = |error: &balsa_client::Error| error.is_conflict() || error.is_not_found();
    let outcome = outcome.unwrap_or_else(|elapsed| Err(elapsed.into()));
    if let Err(error) = &outcome
        && !error.downcast_ref().is_some_and(is_race)
    {
        tracing::warn!(
            namespace = object.namespace(),
            name = object.name(),
            "a chaos step failed: {error:#}"
        );
    }
    outcome.ok()
}
