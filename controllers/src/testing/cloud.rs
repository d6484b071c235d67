//! The provider of scripts. It says what `answer cloud/instance/NODE`, `cloud/power/NODE` and `cloud/refusals` gave, and fails
//! without an answer.

use async_trait::async_trait;
use balsa_client::{Error, ObjectKey};
use balsa_controller_runtime::object::name_of;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::ask::Outside;
use balsa_controller_runtime::reconcile::world::provider::{
    Balancer, Cloud, Instance, Power, Provider, Refusals, Route,
};
use balsa_controller_runtime::reconcile::world::{Change, World};
use balsa_controller_testing::pki::parse_flags;
use k8s_openapi::api::core::v1::{LoadBalancerIngress, Node, Service};
use serde_json::from_value;

use crate::args::cloud::CloudArgs;

#[derive(Debug)]
struct Fake;

/// `set cloud fake`, or `set cloud FLAGS` for the local provider.
pub fn of_script(value: &str) -> Cloud {
    match value {
        "fake" => Cloud { routed_cidr: "10.244.0.0/16".parse().ok(), ..Cloud::of(Fake) },
        flags => parse_flags::<CloudArgs>(flags).unwrap().cloud().unwrap(),
    }
}

#[async_trait]
impl Provider for Fake {
    async fn instance(&self, outside: &dyn Outside, node: &Node) -> Result<Instance, Error> {
        Ok(from_value(outside.read(&["cloud/instance", name_of(&node.metadata)], &[]).await?).unwrap())
    }

    async fn power(&self, outside: &dyn Outside, node: &Node) -> Result<Power, Error> {
        Ok(from_value(outside.read(&["cloud/power", name_of(&node.metadata)], &[]).await?).unwrap())
    }

    async fn set_routes(&self, outside: &dyn Outside, _: &[Route]) -> Result<Refusals, Error> {
        Ok(from_value(outside.read(&["cloud/refusals"], &[]).await?).unwrap())
    }

    fn condition_type(&self) -> &'static str {
        "FakeLoadBalancer"
    }

    fn accepts(&self, _: &Service) -> bool {
        true
    }

    fn ensure_balancer(&self, _: &World, service: &Service) -> Balancer {
        let hostname = Some(format!("{}.example.com", name_of(&service.metadata)));
        Balancer::Ready(vec![LoadBalancerIngress { hostname, ..LoadBalancerIngress::default() }])
    }

    fn release_unused(&self, _: &World, _: &ObjectKey) -> Vec<Action> {
        Vec::new()
    }

    fn affected_services(&self, _: &World, _: &Change) -> Vec<ObjectKey> {
        Vec::new()
    }
}
