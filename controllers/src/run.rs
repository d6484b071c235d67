//! Runs the controllers: feeds, driver, leader election.

use std::sync::Arc;

use balsa_client::{Client, ClientConfig, LeaseLock, LeaseTiming};
use futures::future::BoxFuture;
use k8s_openapi::api::core::v1::ObjectReference;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;
use tracing::info;

use crate::act::Actor;
use crate::action::{Note, Severity};
use crate::args::ControllersConfig;
use crate::driver::{Controller, Driver};
use crate::error::Error;
use crate::health::{Health, HealthConfig};
use crate::limits::{CHANGES_QUEUED, LEAD_AGAIN_WAIT};
use crate::recorder::Recorder;
use crate::world::feed::Feeds;
use crate::world::graph_feeds::GraphFeeds;
use crate::world::{Source, World};
use crate::{catalog, metrics};

/// All controllers.
pub fn all() -> Vec<Controller> {
    catalog::PRESENT.iter().chain(crate::cloud::ENTRIES).map(|entry| entry.controller).collect()
}

/// Whether `name` is the controller's name or an older one.
pub fn is_called(controller: &Controller, name: &str) -> bool {
    catalog::find(name).is_some_and(|entry| entry.controller.name == controller.name)
}

/// Which lease to hold, and as whom.
#[derive(Clone, Debug)]
pub struct LeaderElection {
    pub namespace: String,
    pub name: String,
    /// An identity that survives a restart takes its lease back at once. No two running processes may share one.
    pub identity: String,
    pub timing: LeaseTiming,
}

impl LeaderElection {
    /// The identity is this host and process, as the stock components do it: `host_uuid`.
    #[expect(clippy::disallowed_methods, reason = "/proc does not wait for a disk")]
    pub fn new(namespace: String, name: String) -> Self {
        let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
        Self {
            namespace,
            name,
            identity: format!("{}_{}", host.trim(), uuid::Uuid::new_v4()),
            timing: LeaseTiming::default(),
        }
    }

    /// What `kubectl get events` tells of the lease.
    fn note(&self, what: &str) -> Note {
        let regarding = ObjectReference {
            api_version: Some("coordination.k8s.io/v1".to_owned()),
            kind: Some("Lease".to_owned()),
            namespace: Some(self.namespace.clone()),
            name: Some(self.name.clone()),
            ..ObjectReference::default()
        };
        let message = format!("{} {what}", self.identity);
        Note { regarding, severity: Severity::Normal, reason: "LeaderElection".to_owned(), message }
    }
}

/// Runs until `shutdown`. `ready` fires when the World is complete; with leader election the work begins when the
/// lease is held.
///
/// The future is boxed so that this crate compiles it, and not every caller.
#[inline(never)]
pub fn run_controllers(
    config: ControllersConfig,
    ready: oneshot::Sender<()>,
    shutdown: CancellationToken,
) -> BoxFuture<'static, Result<(), Error>> {
    Box::pin(connect_and_run(config, ready, shutdown))
}

async fn connect_and_run(
    config: ControllersConfig,
    ready: oneshot::Sender<()>,
    shutdown: CancellationToken,
) -> Result<(), Error> {
    let (client, ready) = open(&config.client, config.health, ready, &shutdown).await?;
    info!(cluster = config.cluster_name, controllers = config.controllers.len(), "starting the controllers");
    metrics::name_cluster(&config.cluster_name);
    run_with(client, config, ready, shutdown).await;
    Ok(())
}

/// What both components begin with: a client, and answers to health checks that follow `ready`.
pub async fn open(
    client: &ClientConfig,
    health: HealthConfig,
    ready: oneshot::Sender<()>,
    shutdown: &CancellationToken,
) -> Result<(Client, oneshot::Sender<()>), Error> {
    let client = Client::new(client.clone()).map_err(|source| Error::Client { source })?;
    let answers = Health::default();
    answers.serve(health, shutdown.clone()).await?;
    Ok((client, answers.when(ready)))
}

/// The same over a client that is there already.
pub(crate) async fn run_with(
    client: Client,
    config: ControllersConfig,
    ready: oneshot::Sender<()>,
    shutdown: CancellationToken,
) {
    let world = Arc::new(World::new(config.settings));
    let sources: Vec<Source> =
        config.controllers.iter().flat_map(|controller| catalog::sources(controller.name)).copied().collect();
    crate::selinux_warning::export_metric(&world, &config.controllers);
    let driver = Arc::new(Driver::new(world.clone(), config.controllers));
    let (changes, inbox) = mpsc::channel(CHANGES_QUEUED);
    let dispatcher = tokio::spawn({
        let driver = driver.clone();
        async move { driver.dispatch(inbox).await }
    });
    if feed(&client, &world, &sources, changes, &shutdown).await {
        let _ = ready.send(());
        let recorder = Recorder::start(client.clone(), "kube-controller-manager", shutdown.clone());
        let actor = Actor::new(client.clone(), world, recorder.clone());
        let actor = if config.uses_service_accounts { actor.with_accounts(config.client) } else { actor };
        lead(&client, config.leader_election.as_ref(), &recorder, &shutdown, |leading| {
            let (driver, actor) = (driver.clone(), actor.clone());
            async move { driver.work(actor, leading).await }
        })
        .await;
    }
    dispatcher.abort();
}

/// Starts the feeds of `sources`, and waits until they have shown what exists. False at shutdown.
pub async fn feed(
    client: &Client,
    world: &Arc<World>,
    sources: &[Source],
    changes: mpsc::Sender<crate::world::Change>,
    shutdown: &CancellationToken,
) -> bool {
    let graph = Feeds::new(client.clone(), world.clone(), changes.clone(), shutdown.clone());
    let graph = GraphFeeds::new(client.clone(), graph, shutdown.clone());
    let served = if sources.contains(&Source::Graph) {
        let (synced, graph_synced) = oneshot::channel();
        tokio::spawn(graph.run(synced));
        graph_synced.await.ok()
    } else {
        graph.discover().await.map(|discovery| discovery.types)
    };
    let Some(served) = served else { return false };
    let mut feeds = Feeds::new(client.clone(), world.clone(), changes, shutdown.clone());
    feeds.tables_of(sources, &served);
    feeds.synced().await
}

/// Runs `work` whenever this process leads, or at once without an election, until `shutdown`.
pub async fn lead<F, Fut>(
    client: &Client,
    election: Option<&LeaderElection>,
    recorder: &Recorder,
    shutdown: &CancellationToken,
    work: F,
) where
    F: Fn(CancellationToken) -> Fut,
    Fut: Future<Output = ()>,
{
    let Some(election) = election else { return work(shutdown.child_token()).await };
    let LeaderElection { namespace, name, identity, timing } = election;
    let is_leader = metrics::leader(name);
    while !shutdown.is_cancelled() {
        let lock = LeaseLock::new(client.clone(), namespace, name, identity).timing(*timing);
        let lead = |leading| {
            recorder.record(election.note("became leader"));
            is_leader.set(1);
            work(leading)
        };
        let lost = lock.run(lead, shutdown.clone()).await;
        is_leader.set(0);
        recorder.record(election.note("stopped leading"));
        info!(lease = name, lost, "no longer leading");
        tokio::select! {
            () = tokio::time::sleep(LEAD_AGAIN_WAIT) => {}
            () = shutdown.cancelled() => {}
        }
    }
}
