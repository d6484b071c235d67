//! Finds the pods that use a disk.

use std::sync::Arc;

use balsa_controller_runtime::reconcile::world::{CLAIM, DISK, World};
use balsa_controller_runtime::volume::reservation;
use k8s_openapi::api::core::v1::{PersistentVolume, Pod};

pub fn driver_of(volume: &PersistentVolume) -> Option<&str> {
    Some(&volume.spec.as_ref()?.csi.as_ref()?.driver)
}

/// The pods that name the disk, directly or through a claim.
pub fn users(world: &World, disk: &str) -> Vec<Arc<Pod>> {
    let volumes = world.volumes.by_index(DISK, disk);
    volumes
        .iter()
        .flat_map(|volume| claimants(world, volume))
        .chain(world.pods.by_index(DISK, disk))
        .collect()
}

pub fn claimants(world: &World, volume: &PersistentVolume) -> Vec<Arc<Pod>> {
    reservation(volume).map(|(claim, _)| world.pods.by_index(CLAIM, &claim.to_string())).unwrap_or_default()
}
