//! Starts the watches, and runs the controllers while this process leads.

use std::sync::Arc;

use balsa_client::{Client, ClientConfig};
use balsa_controller_runtime::election::LeaderElection;
use balsa_controller_runtime::error::Error;
use balsa_controller_runtime::health::HealthConfig;
use balsa_controller_runtime::reconcile::act::Actor;
use balsa_controller_runtime::reconcile::driver::{Controller, Driver};
use balsa_controller_runtime::reconcile::world::feed::Feeds;
use balsa_controller_runtime::reconcile::world::graph_feeds::GraphFeeds;
use balsa_controller_runtime::reconcile::world::settings::Settings;
use balsa_controller_runtime::reconcile::world::{Listener, Source, World};
use balsa_controller_runtime::recorder::Recorder;
use balsa_controller_runtime::{election, health, metrics};
use futures::future::BoxFuture;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;
use tracing::info;

use crate::limits::CHANGES_QUEUED;
use crate::registry;

/// Everything that `run_controllers` needs.
#[derive(Clone)]
pub struct ManagerConfig {
    pub client: ClientConfig,
    pub cluster_name: String,
    pub uses_service_accounts: bool,
    pub settings: Settings,
    pub controllers: Vec<Controller>,
    pub health: HealthConfig,
    /// Works at once, and alone, when unset.
    pub leader_election: Option<LeaderElection>,
}

/// Runs until `shutdown`. `ready` fires when the World is complete; with leader election the work begins when the
/// lease is held.
///
/// The future is boxed so that this crate compiles it, and not every caller.
#[inline(never)]
pub fn run_controllers(
    config: ManagerConfig,
    ready: oneshot::Sender<()>,
    shutdown: CancellationToken,
) -> BoxFuture<'static, Result<(), Error>> {
    Box::pin(connect_and_run(config, ready, shutdown))
}

async fn connect_and_run(
    config: ManagerConfig,
    ready: oneshot::Sender<()>,
    shutdown: CancellationToken,
) -> Result<(), Error> {
    let is_cloud =
        |it: &Controller| registry::CLOUD_ENTRIES.iter().any(|entry| entry.controller.name == it.name);
    let component = if config.controllers.iter().all(is_cloud) { "cloud-controllers" } else { "controllers" };
    let (client, ready) = health::open_as(component, &config.client, config.health, ready, &shutdown).await?;
    info!(cluster = config.cluster_name, controllers = config.controllers.len(), "starting the controllers");
    metrics::name_cluster(&config.cluster_name);
    run_with(client, config, ready, shutdown).await;
    Ok(())
}

/// The same over a client that is there already.
pub(crate) async fn run_with(
    client: Client,
    config: ManagerConfig,
    ready: oneshot::Sender<()>,
    shutdown: CancellationToken,
) {
    let world = Arc::new(World::new(config.settings));
    let sources: Vec<Source> = config
        .controllers
        .iter()
        .flat_map(|controller| registry::sources(controller.name))
        .copied()
        .collect();
    crate::storage::metrics::export(&world, &config.controllers);
    crate::storage::selinux_warning::export_metric(&world, &config.controllers);
    let driver = Arc::new(Driver::new(world.clone(), config.controllers));
    let (changes, inbox) = mpsc::channel(CHANGES_QUEUED);
    let dispatcher = balsa_base::task::spawn({
        let driver = driver.clone();
        async move { driver.dispatch(inbox).await }
    });
    if feed(&client, &world, &sources, changes, &shutdown).await {
        let _ = ready.send(());
        let recorder = Recorder::start(client.clone(), "kube-controller-manager", shutdown.clone());
        let actor = Actor::new(client.clone(), world, recorder.clone());
        let actor = if config.uses_service_accounts { actor.with_accounts(config.client) } else { actor };
        election::lead(&client, config.leader_election.as_ref(), &recorder, &shutdown, |leading| {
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
    changes: impl Listener + Clone,
    shutdown: &CancellationToken,
) -> bool {
    let graph = Feeds::new(client.clone(), world.clone(), changes.clone(), shutdown.clone());
    let graph = GraphFeeds::new(client.clone(), graph, shutdown.clone());
    let served = if sources.contains(&Source::Graph) {
        let (synced, graph_synced) = oneshot::channel();
        balsa_base::task::spawn(graph.run(synced));
        graph_synced.await.ok()
    } else {
        graph.discover().await.map(|discovery| discovery.types)
    };
    let Some(served) = served else { return false };
    let mut feeds = Feeds::new(client.clone(), world.clone(), changes, shutdown.clone());
    feeds.tables_of(sources, &served);
    feeds.synced().await
}
