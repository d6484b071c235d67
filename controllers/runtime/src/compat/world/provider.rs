//! The released trait of cloud providers.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use balsa_client::{Error, ObjectKey};
use ipnet::Ipv4Net;
use k8s_openapi::api::core::v1::{LoadBalancerIngress, Node, Service};

use super::action::Action;
use super::ask::Outside;
use super::{Change, World};
use crate::compat::convert_all;
use crate::local_provider::Local;
use crate::reconcile::world as new;
pub use crate::reconcile::world::provider::{Instance, Power, Refusals, Route};

#[async_trait]
pub trait Provider: fmt::Debug + Send + Sync {
    async fn instance(&self, outside: &dyn Outside, node: &Node) -> Result<Instance, Error>;
    async fn power(&self, outside: &dyn Outside, node: &Node) -> Result<Power, Error>;
    async fn set_routes(&self, outside: &dyn Outside, routes: &[Route]) -> Result<Refusals, Error>;
    fn condition_type(&self) -> &'static str;
    fn accepts(&self, service: &Service) -> bool;
    fn ensure_balancer(&self, world: &World, service: &Service) -> Balancer;
    fn release_unused(&self, world: &World, service: &ObjectKey) -> Vec<Action>;
    fn affected_services(&self, world: &World, change: &Change) -> Vec<ObjectKey>;
}

pub enum Balancer {
    Ready(Vec<LoadBalancerIngress>),
    InProgress(Vec<Action>),
    Refused { reason: &'static str, message: String },
}

both_ways!(Balancer, new::provider::Balancer, |balancer| match balancer {
    Input::Ready(ingress) => Self::Ready(ingress),
    Input::InProgress(actions) => Self::InProgress(convert_all(actions)),
    Input::Refused { reason, message } => Self::Refused { reason, message },
});

pub fn withdraw(service: &Service) -> Action {
    new::provider::withdraw(service).into()
}

#[derive(Clone, Debug)]
pub struct Cloud {
    pub provider: Arc<dyn Provider>,
    pub routed_cidr: Option<Ipv4Net>,
    pub address_period: Duration,
    pub monitor_period: Duration,
    pub route_period: Duration,
}

both_ways!(Cloud, new::provider::Cloud, |cloud| Self {
    provider: Arc::new(Adapter(cloud.provider)),
    routed_cidr: cloud.routed_cidr,
    address_period: cloud.address_period,
    monitor_period: cloud.monitor_period,
    route_period: cloud.route_period,
});

impl Default for Cloud {
    fn default() -> Self {
        new::provider::Cloud::default().into()
    }
}

impl Cloud {
    pub fn of(provider: impl Provider + 'static) -> Self {
        Self { provider: Arc::new(provider), ..Self::default() }
    }
}

/// Makes a provider of either trait one of the other.
#[derive(Debug)]
struct Adapter<P: ?Sized>(Arc<P>);

/// Implements the trait of the module `$world` with `$inner`, which has the other trait.
macro_rules! adapt {
    ($world:ident, $type:ty, |$this:ident| $inner:expr, $convert_change:expr) => {
        #[async_trait]
        impl $world::provider::Provider for $type {
            async fn instance(&$this, outside: &dyn Outside, node: &Node) -> Result<Instance, Error> {
                $inner.instance(outside, node).await
            }

            async fn power(&$this, outside: &dyn Outside, node: &Node) -> Result<Power, Error> {
                $inner.power(outside, node).await
            }

            async fn set_routes(&$this, outside: &dyn Outside, routes: &[Route]) -> Result<Refusals, Error> {
                $inner.set_routes(outside, routes).await
            }

            fn condition_type(&$this) -> &'static str {
                $inner.condition_type()
            }

            fn accepts(&$this, service: &Service) -> bool {
                $inner.accepts(service)
            }

            fn ensure_balancer(&$this, world: &$world::World, service: &Service) -> $world::provider::Balancer {
                $inner.ensure_balancer(&world.into(), service).into()
            }

            fn release_unused(&$this, world: &$world::World, service: &ObjectKey) -> Vec<$world::action::Action> {
                convert_all($inner.release_unused(&world.into(), service))
            }

            fn affected_services(&$this, world: &$world::World, change: &$world::Change) -> Vec<ObjectKey> {
                let change = $convert_change(change.clone());
                change.map(|change| $inner.affected_services(&world.into(), &change)).unwrap_or_default()
            }
        }
    };
}

adapt!(new, Adapter<dyn Provider>, |self| self.0, Change::of);
adapt!(super, Adapter<dyn new::provider::Provider>, |self| self.0, successor);
adapt!(super, Local, |self| (self as &dyn new::provider::Provider), successor);

fn successor(change: Change) -> Option<new::Change> {
    Some(change.into())
}
