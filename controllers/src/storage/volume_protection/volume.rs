//! A volume stays while it is bound.

use balsa_client::ObjectKey;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::{Change, World};
use jiff::Timestamp;

use crate::finalizer::{adopted, released, waits};

const FINALIZER: &str = "kubernetes.io/pv-protection";

pub(super) fn keys(_: &World, change: &Change) -> Vec<ObjectKey> {
    let Change::PersistentVolume(delta) = change else { return Vec::new() };
    vec![delta.key()]
}

pub(super) fn plan(world: &World, key: &ObjectKey, _: Timestamp) -> Vec<Action> {
    let Some(volume) = world.volumes.find(key) else { return Vec::new() };
    let phase = volume.status.as_ref().and_then(|status| status.phase.as_deref());
    if waits(&*volume, FINALIZER) && phase != Some("Bound") {
        return vec![released(&*volume, FINALIZER)];
    }
    adopted(&*volume, FINALIZER).into_iter().collect()
}
