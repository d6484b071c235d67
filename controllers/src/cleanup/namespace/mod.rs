//! namespace: empties a terminating namespace, then lets it go.
//!
//! ```text
//! deleted ──► delete pods, count ──none left──► delete the rest, count ──none left──► finalize
//!                  ▲    │ some                        │ some
//!                  └────┴── conditions ◄──────────────┘   again when one of them goes
//! ```

mod conditions;
mod empty;
mod plan;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{is_deleting, uid_of};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::{Change, World};

pub use plan::plan;

pub const CONTROLLER: Controller =
    Controller { name: "namespace-controller", workers: 10, keys: &keys, plan: &plan };

fn keys(world: &World, change: &Change) -> Vec<ObjectKey> {
    match change {
        Change::Namespace(delta) => {
            if delta.new.is_none() {
                world.findings.forget_namespace(uid_of(&delta.latest().metadata));
            }
            vec![delta.key()]
        }
        Change::Graph(change) if change.removed => {
            let key = ObjectKey::new("", &change.vertex.key.namespace);
            let Some(namespace) = world.namespaces.find(&key) else { return Vec::new() };
            if !is_deleting(&namespace.metadata) {
                return Vec::new();
            }
            world.findings.sign_namespace(uid_of(&namespace.metadata), (world.clock)());
            vec![key]
        }
        _ => Vec::new(),
    }
}
