//! persistentvolume-binder: pairs claims with volumes, and releases volumes whose claim is gone.
//!
//! Keys with a namespace are claims, the others volumes. A plan makes one write, so a crash leaves a state that the next plan
//! continues. The guarded write of `claimRef` comes first, so no volume gets two claims. External provisioners create and
//! delete the storage itself. Source: the Kubernetes documentation, "Persistent Volumes".

mod bind;
mod claim;
mod fit;
mod volume;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{key_of, name_of};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::{CLAIM, Change, VOLUME, World};
use balsa_controller_runtime::volume::reservation;
use jiff::Timestamp;

/// Several workers would choose the same volume and then conflict.
pub const CONTROLLER: Controller =
    Controller { name: "persistentvolume-binder-controller", workers: 1, keys: &keys, plan: &plan };

const BIND_COMPLETED: &str = "pv.kubernetes.io/bind-completed";
const BOUND_BY_CONTROLLER: &str = "pv.kubernetes.io/bound-by-controller";

fn keys(world: &World, change: &Change) -> Vec<ObjectKey> {
    let claims_of = |volume: &str| {
        world.volume_claims.by_index(VOLUME, volume).into_iter().map(|claim| key_of(&claim.metadata))
    };
    match change {
        Change::PersistentVolumeClaim(delta) => {
            super::metrics::observe_claim(world, delta);
            let key = delta.key();
            let volumes = world.volumes.by_index(CLAIM, &key.to_string());
            volumes.iter().map(|volume| key_of(&volume.metadata)).chain([key]).collect()
        }
        Change::PersistentVolume(delta) => {
            let volume = delta.latest();
            let mut keys = vec![key_of(&volume.metadata)];
            keys.extend(claims_of(name_of(&volume.metadata)));
            keys.extend(delta.states().filter_map(|state| Some(reservation(state)?.0)));
            if reservation(volume).is_none() {
                keys.extend(claims_of(""));
            }
            keys
        }
        Change::StorageClass(_) => claims_of("").collect(),
        _ => Vec::new(),
    }
}

fn plan(world: &World, key: &ObjectKey, _: Timestamp) -> Vec<Action> {
    if key.namespace.is_empty() {
        return world.volumes.find(key).map(|found| volume::plan(world, &found)).unwrap_or_default();
    }
    world.volume_claims.find(key).map(|found| claim::plan(world, &found)).unwrap_or_default()
}
