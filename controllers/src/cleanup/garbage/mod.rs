//! garbage-collector: what has lost all its owners goes too.
//!
//! In: the owner graph. Keys are uids. Out: deletes guarded by uid and resourceVersion, so that an object whose owners changed
//! since is never deleted; owner references and finalizers removed.
//!
//! ```text
//! deleting + orphan finalizer ──► dependents lose the reference ──► finalizer removed
//! deleting + foregroundDeletion ──► blocking dependents go first ──► finalizer removed
//!                                          │ in a circle: they block no more
//! an owner missing in the graph ──► asked for live ──► none left: deleted │ some left: references pruned
//! ```
//! An owner is what a reference says in full: kind, name and uid, in the namespace of the dependent or cluster-scoped. Nothing is deleted
//! for an absent owner before the apiserver itself said that it is absent.
//!
//! Source: KEP-1790 list of semantics; garbage collection page of the Kubernetes documentation.

mod plan;

use balsa_client::ObjectKey;
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::{Change, World};

pub use plan::plan;

pub const CONTROLLER: Controller =
    Controller { name: "garbage-collector-controller", workers: 20, keys: &keys, plan: &plan };

fn keys(world: &World, change: &Change) -> Vec<ObjectKey> {
    let Change::Graph(change) = change else { return Vec::new() };
    let vertex = &change.vertex;
    let mut uids = Vec::new();
    if change.removed || vertex.deleting {
        uids.extend(world.graph.dependents(&vertex.uid).iter().map(|dependent| dependent.uid.clone()));
    }
    let old_owners = change.old.as_ref().map(|old| old.owners.as_slice()).unwrap_or_default();
    if change.removed || vertex.deleting || vertex.owners != old_owners {
        // An owner that is deleted in the foreground waits for this one, or did until now.
        let owners = vertex.owners.iter().chain(old_owners).map(|owner| owner.uid.clone());
        uids.extend(owners.filter(|uid| world.graph.vertex(uid).is_some_and(|owner| owner.foreground)));
    }
    if !change.removed && (vertex.deleting || !vertex.owners.is_empty()) {
        uids.push(vertex.uid.clone());
    }
    uids.into_iter().map(|uid| ObjectKey::new("", uid)).collect()
}
