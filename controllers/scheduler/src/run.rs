//! Runs the scheduler: one task takes changes in and decides, in turns; the writes run beside it.

use std::sync::Arc;

use balsa_client::Client;
use balsa_controller_runtime::election::lead;
use balsa_controller_runtime::error::Error;
use balsa_controller_runtime::health::open_as;
use balsa_controller_runtime::recorder::Recorder;
use futures::future::BoxFuture;
use tokio::sync::{mpsc, oneshot};
use tokio::task::{JoinError, JoinSet};
use tokio::time::{Instant, sleep_until, timeout};
use tokio_util::sync::CancellationToken;
use tracing::warn;

use crate::act::{Actor, Outcome, Write};
use crate::args::SchedulerConfig;
use crate::feed::{self, Fed};
use crate::limits::{CHANGES_QUEUED, SYNC_PATIENCE, TURN, WRITES_IN_FLIGHT};
use crate::metrics::{self, Pending};
use crate::state::State;

/// Runs until `shutdown`. `ready` fires when all nodes and pods are known.
///
/// The future is boxed so that this crate compiles it, and not every caller.
#[inline(never)]
pub fn run_scheduler(
    config: SchedulerConfig,
    ready: oneshot::Sender<()>,
    shutdown: CancellationToken,
) -> BoxFuture<'static, Result<(), Error>> {
    Box::pin(connect_and_run(config, ready, shutdown))
}

async fn connect_and_run(
    config: SchedulerConfig,
    ready: oneshot::Sender<()>,
    shutdown: CancellationToken,
) -> Result<(), Error> {
    let (client, ready) = open_as("scheduler", &config.client, config.health, ready, &shutdown).await?;
    run_with(client, config, ready, shutdown).await;
    Ok(())
}

/// The same over a client that is there already.
pub async fn run_with(
    client: Client,
    config: SchedulerConfig,
    ready: oneshot::Sender<()>,
    shutdown: CancellationToken,
) {
    let recorder = Recorder::start(client.clone(), "default-scheduler", shutdown.clone());
    let actor = Actor { client: client.clone(), recorder: recorder.clone(), policy: Arc::new(config.policy) };
    let ready = parking_lot::Mutex::new(Some(ready));
    if config.leader_election.is_some() {
        // A standby is ready although it watches nothing.
        ready.lock().take().map(|ready| ready.send(()));
    }
    lead(&client, config.leader_election.as_ref(), &recorder, &shutdown, |leading| {
        schedule(actor.clone(), ready.lock().take(), leading)
    })
    .await;
}

/// One term as leader. Its state, its watches and its unfinished writes end with it.
pub(super) async fn schedule(actor: Actor, ready: Option<oneshot::Sender<()>>, leading: CancellationToken) {
    let (inbox, unsynced) = feed::start(&actor.client, &actor.policy, &leading);
    let state = State::new(actor.policy.clone(), Instant::now());
    let scheduler = Scheduler { actor, state, inbox, unsynced, writes: JoinSet::new() };
    metrics::begin();
    leading.run_until_cancelled(scheduler.run(ready)).await;
    metrics::pending(Pending::default());
}

struct Scheduler {
    actor: Actor,
    state: State,
    inbox: mpsc::Receiver<Fed>,
    unsynced: Vec<&'static str>,
    writes: JoinSet<Finished>,
}

type Finished = (Write, Outcome);

impl Scheduler {
    /// Returns when the watches have ended.
    async fn run(mut self, ready: Option<oneshot::Sender<()>>) -> Option<()> {
        while timeout(SYNC_PATIENCE, self.sync()).await.is_err() {
            warn!(kinds = ?self.unsynced, "no pod is placed until these are listed; check that the apiserver runs and lets this user watch them");
        }
        self.unsynced.is_empty().then_some(())?;
        ready.map(|ready| ready.send(()));
        loop {
            self.catch_up();
            metrics::pending(self.state.pending());
            if self.turn().await {
                tokio::task::yield_now().await;
            } else {
                self.wait().await?;
            }
        }
    }

    /// Returns whether any pod was decided on.
    async fn turn(&mut self) -> bool {
        let (end, mut has_decided) = (Instant::now() + TURN, false);
        while self.writes.len() + self.state.outbox.len() < WRITES_IN_FLIGHT
            && (!has_decided || Instant::now() < end)
            && self.state.decide_next(Instant::now).await
        {
            has_decided = true;
        }
        has_decided
    }

    async fn sync(&mut self) {
        while !self.unsynced.is_empty()
            && let Some(fed) = self.inbox.recv().await
        {
            self.take_in(fed);
        }
    }

    /// Takes in the changes that have arrived, and starts the writes that are due.
    fn catch_up(&mut self) {
        for _ in 0..CHANGES_QUEUED {
            let Ok(fed) = self.inbox.try_recv() else { break };
            self.take_in(fed);
        }
        while let Some(finished) = self.writes.try_join_next() {
            self.finish(finished);
        }
        self.state.advance(Instant::now());
        while self.writes.len() < WRITES_IN_FLIGHT
            && let Some(write) = self.state.outbox.pop_front()
        {
            let actor = self.actor.clone();
            self.writes.spawn(async move {
                let result = actor.act(&write).await;
                (write, result)
            });
        }
    }

    /// `None` when the watches have ended.
    async fn wait(&mut self) -> Option<()> {
        let timer = self.state.next_timer();
        tokio::select! {
            fed = self.inbox.recv() => self.take_in(fed?),
            Some(finished) = self.writes.join_next() => self.finish(finished),
            () = sleep_until(timer.unwrap_or_else(Instant::now)), if timer.is_some() => {}
        }
        Some(())
    }

    fn take_in(&mut self, fed: Fed) {
        self.state.advance(Instant::now());
        match fed {
            Fed::Change(apply) => apply(&mut self.state),
            Fed::Synced(kind) => self.unsynced.retain(|other| *other != kind),
        }
    }

    fn finish(&mut self, finished: Result<Finished, JoinError>) {
        self.state.advance(Instant::now());
        match finished {
            Ok((write, result)) => self.state.finish(write, result),
            Err(error) => tracing::error!(%error, "a write of the scheduler did not come to an end"),
        }
    }
}
