//! endpointslice: tells the proxies which addresses stand behind a service.
//!
//! In: services, pods, nodes (zones), slices. Out: at most `--max-endpoints-per-slice` endpoints per slice, one set of slices for
//! each address family and set of ports. Slices change as little as possible: each change goes to every node.

mod desired;
mod plan;
mod reconcile;
mod topology;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{label, namespace_of};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::{Change, World};
use k8s_openapi::api::discovery::v1::EndpointSlice;

use super::endpoint_ports::services_of;
pub use desired::{Group, slice_ports};
pub use plan::{is_of, plan};

pub const CONTROLLER: Controller =
    Controller { name: "endpointslice-controller", workers: 5, keys: &keys, plan: &plan };

pub const SERVICE_NAME: &str = "kubernetes.io/service-name";
pub const MANAGED_BY: &str = "endpointslice.kubernetes.io/managed-by";
const MANAGER: &str = "endpointslice-controller.k8s.io";
const HEADLESS: &str = "service.kubernetes.io/headless";

fn keys(world: &World, change: &Change) -> Vec<ObjectKey> {
    match change {
        Change::Service(delta) => vec![delta.key()],
        Change::Pod(delta) => services_of(world, delta),
        Change::Node(delta) => topology::services_of(world, delta),
        Change::EndpointSlice(delta) => service_key(delta.latest(), MANAGER).into_iter().collect(),
        _ => Vec::new(),
    }
}

/// The service of a slice, if `manager` manages it.
pub fn service_key(slice: &EndpointSlice, manager: &str) -> Option<ObjectKey> {
    if label(&slice.metadata, MANAGED_BY) != Some(manager) {
        return None;
    }
    Some(ObjectKey::new(namespace_of(&slice.metadata), label(&slice.metadata, SERVICE_NAME)?))
}
