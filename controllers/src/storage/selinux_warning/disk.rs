//! Names the storage behind a volume, since two volumes can lead to the same. Only CSI, iSCSI and Fibre Channel take `-o context`.

use std::sync::Arc;

use k8s_openapi::api::core::v1::{FCVolumeSource, PersistentVolume, Pod, Volume};

use crate::volume::reservation;
use crate::world::{CLAIM, DISK, World};

pub fn of_volume(volume: &PersistentVolume) -> Option<String> {
    let spec = volume.spec.as_ref()?;
    let csi = spec.csi.as_ref().map(|csi| format!("csi/{}/{}", csi.driver, csi.volume_handle));
    let iscsi = spec.iscsi.as_ref().map(|disk| iscsi(&disk.target_portal, &disk.iqn, disk.lun));
    csi.or(iscsi).or(spec.fc.as_ref().map(fibre_channel))
}

pub fn of_inline_volume(volume: &Volume) -> Option<String> {
    let iscsi = volume.iscsi.as_ref().map(|disk| iscsi(&disk.target_portal, &disk.iqn, disk.lun));
    iscsi.or(volume.fc.as_ref().map(fibre_channel))
}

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

fn iscsi(portal: &str, iqn: &str, lun: i32) -> String {
    format!("iscsi/{portal}/{iqn}/{lun}")
}

fn fibre_channel(disk: &FCVolumeSource) -> String {
    format!("fc/{:?}/{:?}/{:?}", disk.target_wwns, disk.lun, disk.wwids)
}
