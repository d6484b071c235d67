//! endpointslice_mirroring: Endpoints that somebody wrote by hand become slices, which is what proxies read.
//!
//! In: services without a selector, Endpoints of the same name, slices. Out: one slice for each address family and set of ports.
//! Source: the EndpointSlice documentation ("EndpointSlice mirroring").

mod desired;
mod plan;

use balsa_client::ObjectKey;
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::{Change, World};

pub use plan::plan;

pub const CONTROLLER: Controller =
    Controller { name: "endpointslice-mirroring-controller", workers: 5, keys: &keys, plan: &plan };

const MANAGER: &str = "endpointslicemirroring-controller.k8s.io";

fn keys(_: &World, change: &Change) -> Vec<ObjectKey> {
    match change {
        Change::Service(delta) => vec![delta.key()],
        Change::Endpoints(delta) => vec![delta.key()],
        Change::EndpointSlice(delta) => delta
            .states()
            .filter_map(|slice| crate::network::endpointslice::service_key(slice, MANAGER))
            .collect(),
        _ => Vec::new(),
    }
}
