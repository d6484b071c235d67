//! Names the storage behind a volume, since two volumes can lead to the same.
//!
//! Only CSI, iSCSI and Fibre Channel are named, because only they take the SELinux mount option.

use k8s_openapi::api::core::v1::{FCVolumeSource, PersistentVolume, Volume};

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

fn iscsi(portal: &str, iqn: &str, lun: i32) -> String {
    format!("iscsi/{portal}/{iqn}/{lun}")
}

fn fibre_channel(disk: &FCVolumeSource) -> String {
    format!("fc/{:?}/{:?}/{:?}", disk.target_wwns, disk.lun, disk.wwids)
}
