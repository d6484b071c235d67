//! serviceaccount: every namespace has a service account `default`.

mod plan;

use balsa_client::ObjectKey;
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::{Change, World};

pub use plan::plan;

pub const CONTROLLER: Controller =
    Controller { name: "serviceaccount-controller", workers: 1, keys: &keys, plan: &plan };

/// Keys are namespaces.
fn keys(_: &World, change: &Change) -> Vec<ObjectKey> {
    match change {
        Change::Namespace(delta) => vec![delta.key()],
        Change::ServiceAccount(delta) if delta.new.is_none() => {
            delta.latest().metadata.namespace.iter().map(|namespace| ObjectKey::new("", namespace)).collect()
        }
        _ => Vec::new(),
    }
}
