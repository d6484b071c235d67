//! root-ca-certificate-publisher: every namespace has the certificates that verify the apiserver.

mod plan;

use balsa_client::ObjectKey;
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::{Change, World};

pub use plan::plan;

pub const CONTROLLER: Controller =
    Controller { name: "root-ca-certificate-publisher-controller", workers: 1, keys: &keys, plan: &plan };

/// Keys are namespaces.
fn keys(_: &World, change: &Change) -> Vec<ObjectKey> {
    match change {
        Change::Namespace(delta) => vec![delta.key()],
        Change::ConfigMap(delta) => {
            delta.latest().metadata.namespace.iter().map(|namespace| ObjectKey::new("", namespace)).collect()
        }
        _ => Vec::new(),
    }
}
