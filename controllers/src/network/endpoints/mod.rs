//! endpoints: the v1 Endpoints of each service, for clients older than endpoint slices.

mod capacity;
mod components;
mod plan;

use balsa_client::ObjectKey;
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::{Change, World};

use super::endpoint_ports::services_of;
use super::endpointslice::service_key;
pub use components::COMPONENTS_MANAGER;
pub use plan::plan;

pub const CONTROLLER: Controller =
    Controller { name: "endpoints-controller", workers: 5, keys: &keys, plan: &plan };

fn keys(world: &World, change: &Change) -> Vec<ObjectKey> {
    match change {
        Change::Service(delta) => vec![delta.key()],
        Change::Pod(delta) => services_of(world, delta),
        Change::Endpoints(delta) => vec![delta.key()],
        Change::EndpointSlice(delta) => service_key(delta.latest(), COMPONENTS_MANAGER).into_iter().collect(),
        _ => Vec::new(),
    }
}
