//! persistentvolume-expander: says what a claim that has outgrown its volume waits for.
//!
//! The resizer of the volume's driver does the expansion, as in stock for every volume without an in-tree plugin.

use balsa_client::ObjectKey;
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::action::{Action, Severity};
use balsa_controller_runtime::reconcile::world::{Change, World};
use balsa_controller_runtime::volume::{capacity_bytes, requested_bytes};
use jiff::Timestamp;

use super::bound_volume;

pub const CONTROLLER: Controller =
    Controller { name: "persistentvolume-expander-controller", workers: 1, keys: &keys, plan: &plan };

/// The size in bytes that the last event was about.
struct Reported(i64);

fn keys(_: &World, change: &Change) -> Vec<ObjectKey> {
    let Change::PersistentVolumeClaim(delta) = change else { return Vec::new() };
    vec![delta.key()]
}

fn plan(world: &World, key: &ObjectKey, _: Timestamp) -> Vec<Action> {
    let Some(claim) = world.volume_claims.find(key) else { return Vec::new() };
    let wanted = requested_bytes(&claim);
    if bound_volume(world, &claim).is_none_or(|volume| capacity_bytes(&volume) >= wanted)
        || world.memory.recall::<Reported>(&*claim).is_some_and(|reported| reported.0 == wanted)
    {
        return Vec::new();
    }
    let message = "waiting for an external controller to expand this PVC".to_owned();
    vec![
        Action::note(&*claim, Severity::Normal, "ExternalExpanding", message),
        Action::remember(&*claim, Reported(wanted)),
    ]
}
