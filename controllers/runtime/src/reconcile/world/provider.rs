//! The seam between the cloud controllers and the infrastructure under a cluster.
//!
//! The asynchronous methods run inside questions (`ask/`), and an error is retried with back-off. The others run inside plans
//! and do no I/O: they return actions, which may be questions.

use std::collections::BTreeMap;
use std::fmt;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use balsa_client::{Error, ObjectKey};
use ipnet::Ipv4Net;
use k8s_openapi::api::core::v1::{LoadBalancerIngress, Node, NodeAddress, Service};
use serde_json::json;

use super::action::Action;
use super::ask::Outside;
use super::{Change, World};
use crate::target::Target;

#[async_trait]
pub trait Provider: fmt::Debug + Send + Sync {
    async fn instance(&self, outside: &dyn Outside, node: &Node) -> Result<Instance, Error>;
    async fn power(&self, outside: &dyn Outside, node: &Node) -> Result<Power, Error>;

    /// Makes these the only routes of the cluster. A route that cannot be made does not stop the others.
    async fn set_routes(&self, outside: &dyn Outside, routes: &[Route]) -> Result<Refusals, Error>;

    /// The type of the condition that marks a Service as handled by this provider.
    fn condition_type(&self) -> &'static str;
    /// Whether a Service of type LoadBalancer is this provider's to handle.
    fn accepts(&self, service: &Service) -> bool;
    /// A result is published only if the Service is still in exactly this state.
    fn ensure_balancer(&self, world: &World, service: &Service) -> Balancer;
    /// Frees what is held for this Service and is no longer in its status. The Service may be gone.
    fn release_unused(&self, world: &World, service: &ObjectKey) -> Vec<Action>;
    /// The Services for which a change of another object may alter the two results above.
    fn affected_services(&self, world: &World, change: &Change) -> Vec<ObjectKey>;
}

/// The machine behind a Node.
#[derive(Clone, Debug, serde::Deserialize)]
pub struct Instance {
    pub provider_id: String,
    /// The node keeps its addresses when this is empty.
    pub addresses: Vec<NodeAddress>,
    /// Zone, region, instance type and the like. They are set once, and never replace a label of the node.
    pub labels: BTreeMap<String, String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Deserialize)]
pub enum Power {
    /// The machine runs, or the provider cannot tell.
    MaybeOn,
    Off,
    /// The machine provably no longer exists, so its Node is deleted.
    Gone,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Route {
    pub node: String,
    pub destination: Ipv4Net,
    pub gateway: Ipv4Addr,
}

/// Cause and remedy for each node that gets no route, by its name.
pub type Refusals = BTreeMap<String, String>;

pub enum Balancer {
    Ready(Vec<LoadBalancerIngress>),
    /// These actions come first. They must lead to another plan of the Service.
    InProgress(Vec<Action>),
    /// The Service stays pending. The message names cause and remedy.
    Refused {
        reason: &'static str,
        message: String,
    },
}

/// Takes the address out of the status.
pub fn withdraw(service: &Service) -> Action {
    let patch = json!({ "status": { "loadBalancer": { "ingress": null } } });
    Action::Patch { target: Target::exactly(service), subresource: "status", patch }
}

/// The settings of the cloud controllers.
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
