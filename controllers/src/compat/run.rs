//! The released functions that start the controllers.

use std::sync::Arc;

use balsa_client::Client;
use balsa_controller_runtime::driver::Controller;
pub use balsa_controller_runtime::election::{LeaderElection, lead};
use balsa_controller_runtime::error::Error;
pub use balsa_controller_runtime::health::open;
use balsa_controller_runtime::world::{Change, Source, World};
use futures::future::BoxFuture;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use super::catalog;
use super::config::ControllersConfig;
use crate::manager;

pub fn all() -> Vec<Controller> {
    catalog::ALL.iter().map(|entry| entry.controller).collect()
}

pub fn is_called(controller: &Controller, name: &str) -> bool {
    catalog::find(name).is_some_and(|entry| entry.controller.name == controller.name)
}

pub fn run_controllers(
    config: ControllersConfig,
    ready: oneshot::Sender<()>,
    shutdown: CancellationToken,
) -> BoxFuture<'static, Result<(), Error>> {
    manager::run_controllers(config.into(), ready, shutdown)
}

pub async fn feed(
    client: &Client,
    world: &Arc<World>,
    sources: &[Source],
    changes: mpsc::Sender<Change>,
    shutdown: &CancellationToken,
) -> bool {
    manager::feed(client, &world.successor(), &Source::successors(sources), changes, shutdown).await
}

pub(super) mod selinux {
    use balsa_controller_runtime::metrics;

    use super::{Arc, Controller, World};
    use crate::storage::selinux_warning::{CONTROLLER, series};

    pub fn export_metric(world: &Arc<World>, running: &[Controller]) {
        if running.iter().any(|controller| controller.name == CONTROLLER.name) {
            let world = Arc::downgrade(world);
            metrics::read_selinux_conflicts_from(move || {
                world.upgrade().map(|world| series(&world.successor())).unwrap_or_default()
            });
        }
    }
}
