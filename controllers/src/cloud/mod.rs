//! The controllers of cloud-controller-manager. They keep Nodes and Services in step with a [`Provider`].
//!
//! They run on the same driver as all others: `args.rs` makes a configuration for `run_controllers`.

mod args;
mod provider;

mod lifecycle;
mod node;
mod route;
mod service;

mod local;
mod polled;
mod refused;

#[cfg(test)]
mod fake;

use std::sync::Arc;
use std::time::Duration;

use ipnet::Ipv4Net;

pub use self::args::{CloudArgs, PORT};
pub use self::local::{AddressRange, Local, claimant};
pub use self::provider::{Balancer, Instance, Power, Provider, Refusals, Route};
pub use self::service::CONTROLLER as SERVICE_CONTROLLER;
use crate::catalog::{Entry, entry};
use crate::world::Source::{IPAddress, Node, Service};

#[rustfmt::skip]
pub const ENTRIES: &[Entry] = &[
    entry(node::CONTROLLER, &[Node],
        ["cloud-node", "node-controller", "Nodes", "concurrent-node-syncs"]),
    entry(lifecycle::CONTROLLER, &[Node],
        ["cloud-node-lifecycle", "node-controller", "cloud_node_lifecycle", ""]),
    entry(service::CONTROLLER, &[Service, IPAddress, Node],
        ["service", "service-controller", "service", "concurrent-service-syncs"]),
    entry(route::CONTROLLER, &[Node],
        ["route", "route-controller", "Routes", ""]),
];

/// The settings of these controllers.
#[derive(Clone, Debug)]
pub struct Cloud {
    pub provider: Arc<dyn Provider>,
    /// Pod ranges inside it get routes; none do when it is unset (`--cluster-cidr`, `--configure-cloud-routes`).
    pub routed_cidr: Option<Ipv4Net>,
    /// How often the provider is asked for a node's addresses (`--node-status-update-frequency`).
    pub address_period: Duration,
    /// How often it is asked about a node that is not Ready (`--node-monitor-period`).
    pub monitor_period: Duration,
    /// How often it is given the routes while they do not change (`--route-reconciliation-period`).
    pub route_period: Duration,
}

impl Cloud {
    /// With stock's periods, and without routes.
    pub fn of(provider: impl Provider + 'static) -> Self {
        Self {
            provider: Arc::new(provider),
            routed_cidr: None,
            address_period: Duration::from_secs(300),
            monitor_period: Duration::from_secs(5),
            route_period: Duration::from_secs(10),
        }
    }
}

impl Default for Cloud {
    fn default() -> Self {
        Self::of(Local::default())
    }
}
