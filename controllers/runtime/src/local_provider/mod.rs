//! Implements the default cloud provider, for machines on one link.
//!
//! It decides, and the node agents carry the decisions out. They answer ARP for the address of a Service whose condition
//! `LocalLoadBalancer` is true, and they install a route to each node unless its condition says `NoRouteCreated`.

mod allocate;
mod claim;
mod range;

use std::collections::BTreeMap;

use async_trait::async_trait;
use balsa_client::{Error, ObjectKey};
use ipnet::Ipv4Net;
use k8s_openapi::api::core::v1::{Node, NodeAddress, Service};

pub use self::range::AddressRange;
use crate::node::{is_out_of_service, provided_ips};
use crate::object::{key_of, name_of};
use crate::reconcile::world::action::Action;
use crate::reconcile::world::ask::Outside;
use crate::reconcile::world::provider::{Balancer, Cloud, Instance, Power, Provider, Refusals, Route};
use crate::reconcile::world::{Change, World};
use crate::service::{condition, ingress, service_of};

/// The `loadBalancerClass` that names this provider. Services without a class get it too.
const CLASS: &str = "balsa.local/arp";
const CONDITION: &str = "LocalLoadBalancer";

#[derive(Clone, Debug, Default)]
pub struct Local {
    /// `--load-balancer-range`.
    pub ranges: Vec<AddressRange>,
    /// The network that the machines share (`--link-cidr`). Only an address in it can be a gateway.
    pub link: Option<Ipv4Net>,
}

#[async_trait]
impl Provider for Local {
    async fn instance(&self, _: &dyn Outside, node: &Node) -> Result<Instance, Error> {
        let internal = |address| NodeAddress { type_: "InternalIP".to_owned(), address };
        Ok(Instance {
            provider_id: format!("local://{}", name_of(&node.metadata)),
            addresses: provided_ips(node).into_iter().map(internal).collect(),
            labels: BTreeMap::new(),
        })
    }

    /// Never says `Gone`: a machine that was removed looks the same as one whose cable was pulled.
    async fn power(&self, _: &dyn Outside, node: &Node) -> Result<Power, Error> {
        Ok(if is_out_of_service(node) { Power::Off } else { Power::MaybeOn })
    }

    async fn set_routes(&self, _: &dyn Outside, routes: &[Route]) -> Result<Refusals, Error> {
        let refusal = |Route { node, gateway, .. }: &Route| {
            let link = self.link.filter(|link| !link.contains(gateway))?;
            let why =
                format!("{gateway} is outside --link-cidr {link}: give the node a --node-ip on that link");
            Some((node.clone(), why))
        };
        Ok(routes.iter().filter_map(refusal).collect())
    }

    fn condition_type(&self) -> &'static str {
        CONDITION
    }

    /// Without a range, a Service without a class is left to another implementation, unless it has our address.
    fn accepts(&self, service: &Service) -> bool {
        match service.spec.as_ref().and_then(|spec| spec.load_balancer_class.as_deref()) {
            Some(class) => class == CLASS,
            None => {
                !self.ranges.is_empty()
                    || (condition(service, CONDITION).is_some() && !ingress(service).is_empty())
            }
        }
    }

    fn ensure_balancer(&self, world: &World, service: &Service) -> Balancer {
        allocate::ensure(&self.ranges, world, service)
    }

    fn release_unused(&self, world: &World, service: &ObjectKey) -> Vec<Action> {
        claim::release_unused(world, service)
    }

    fn affected_services(&self, world: &World, change: &Change) -> Vec<ObjectKey> {
        let (mut keys, frees_address) = match change {
            Change::IPAddress(delta) => {
                let claimants: Vec<_> = delta.states().filter_map(service_of).collect();
                let is_released = delta.new.is_none() && !claimants.is_empty();
                (claimants, is_released)
            }
            Change::Service(delta) => {
                let [old, new] = [&delta.old, &delta.new].map(|state| state.as_deref().map(ingress));
                (Vec::new(), old.is_some_and(|old| !old.is_empty()) && old != new)
            }
            _ => return Vec::new(),
        };
        if frees_address {
            let mut pending = world.services.list();
            pending.retain(|service| condition(service, CONDITION).is_some() && ingress(service).is_empty());
            keys.extend(pending.iter().map(|service| key_of(&service.metadata)));
        }
        keys
    }
}

impl Default for Cloud {
    fn default() -> Self {
        Self::of(Local::default())
    }
}
