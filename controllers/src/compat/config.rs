//! The released configuration of the controllers.

use std::ptr::fn_addr_eq;

use balsa_client::ClientConfig;
use balsa_controller_runtime::driver::Controller;
use balsa_controller_runtime::election::LeaderElection;
use balsa_controller_runtime::error::Error;
use balsa_controller_runtime::health::HealthConfig;
use balsa_controller_runtime::reconcile::driver as new;
use balsa_controller_runtime::world::settings::Settings;

use super::catalog;
use crate::args::ControllersArgs;
use crate::args::cloud::CloudArgs;
use crate::manager::ManagerConfig;
use crate::registry;

#[derive(Clone)]
pub struct ControllersConfig {
    pub client: ClientConfig,
    pub cluster_name: String,
    pub uses_service_accounts: bool,
    pub settings: Settings,
    pub controllers: Vec<Controller>,
    pub health: HealthConfig,
    pub leader_election: Option<LeaderElection>,
}

impl ControllersArgs {
    pub fn into_config(self) -> Result<ControllersConfig, Error> {
        self.load().map(ControllersConfig::of)
    }
}

impl CloudArgs {
    pub fn into_config(self) -> Result<ControllersConfig, Error> {
        self.load().map(ControllersConfig::of)
    }
}

impl ControllersConfig {
    fn of(config: ManagerConfig) -> Self {
        Self {
            client: config.client,
            cluster_name: config.cluster_name,
            uses_service_accounts: config.uses_service_accounts,
            settings: config.settings.into(),
            controllers: config.controllers.into_iter().map(released).collect(),
            health: config.health,
            leader_election: config.leader_election,
        }
    }
}

impl From<ControllersConfig> for ManagerConfig {
    fn from(config: ControllersConfig) -> Self {
        Self {
            client: config.client,
            cluster_name: config.cluster_name,
            uses_service_accounts: config.uses_service_accounts,
            settings: config.settings.into(),
            controllers: config.controllers.into_iter().map(successor).collect(),
            health: config.health,
            leader_election: config.leader_election,
        }
    }
}

fn released(new::Controller { name, workers, .. }: new::Controller) -> Controller {
    Controller { workers, ..catalog::find(name).expect("flags select from the registry").controller }
}

/// A controller of the catalog runs as itself, without a conversion at each call.
fn successor(controller: Controller) -> new::Controller {
    let Controller { name, workers, keys, plan } = controller;
    let is_unchanged = |entry: &catalog::Entry| {
        fn_addr_eq(entry.controller.keys, keys) && fn_addr_eq(entry.controller.plan, plan)
    };
    match registry::find(name) {
        Some(entry) if catalog::find(name).is_some_and(is_unchanged) => {
            new::Controller { name, workers, ..entry.controller }
        }
        Some(_) | None => controller.into(),
    }
}
