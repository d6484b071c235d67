//! Which volume fits a claim.

use std::sync::Arc;

use balsa_controller_runtime::object::{annotation, is_deleting, key_of, uid_of};
use balsa_controller_runtime::reconcile::world::{CLAIM, World};
use balsa_controller_runtime::volume::{capacity_bytes, requested_bytes, reservation};
use balsa_machinery::labels::matches;
use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim};

use super::volume::phase;

/// Older than `storageClassName`, and takes precedence over it.
const CLASS: &str = "volume.beta.kubernetes.io/storage-class";

/// `None` asks for the default class, an empty name for no class.
pub fn class_of(claim: &PersistentVolumeClaim) -> Option<&str> {
    annotation(&claim.metadata, CLASS).or_else(|| claim.spec.as_ref()?.storage_class_name.as_deref())
}

pub fn is_reserved_for(claim: &PersistentVolumeClaim, volume: &PersistentVolume) -> bool {
    reservation(volume).is_some_and(|(key, uid)| {
        key == key_of(&claim.metadata) && (uid.is_empty() || uid == uid_of(&claim.metadata))
    })
}

/// A volume that a user, a provisioner, the scheduler or an earlier plan has set aside for the claim.
pub fn reserved(world: &World, claim: &PersistentVolumeClaim) -> Option<Arc<PersistentVolume>> {
    let volumes = world.volumes.by_index(CLAIM, &key_of(&claim.metadata).to_string());
    volumes.into_iter().find(|volume| is_reserved_for(claim, volume) && defect(claim, volume).is_none())
}

/// Of the free volumes that fit, the smallest among those with the fewest access modes.
pub fn best_free(world: &World, claim: &PersistentVolumeClaim) -> Option<Arc<PersistentVolume>> {
    let selector = claim.spec.as_ref()?.selector.as_ref();
    let fitting = world.volumes.by_index(CLAIM, "").into_iter().filter(|volume| {
        phase(volume) == "Available"
            && mismatch(claim, volume).is_none()
            && selector.is_none_or(|selector| matches(selector, volume.metadata.labels.as_ref()))
    });
    fitting.min_by_key(|volume| (access_modes(volume).len(), capacity_bytes(volume)))
}

/// Why a free volume does not fit.
pub fn mismatch(claim: &PersistentVolumeClaim, volume: &PersistentVolume) -> Option<&'static str> {
    let class =
        annotation(&volume.metadata, CLASS).or_else(|| volume.spec.as_ref()?.storage_class_name.as_deref());
    let differs = class.unwrap_or_default() != class_of(claim).unwrap_or_default();
    defect(claim, volume).or(differs.then_some("storageClassName does not match"))
}

/// Why not even a reserved volume would fit.
fn defect(claim: &PersistentVolumeClaim, volume: &PersistentVolume) -> Option<&'static str> {
    let Some((wanted, offered)) = claim.spec.as_ref().zip(volume.spec.as_ref()) else {
        return Some("a spec is missing");
    };
    let differ = |one: &Option<String>, other: &Option<String>, default: &str| {
        one.as_deref().unwrap_or(default) != other.as_deref().unwrap_or(default)
    };
    let other_attributes =
        differ(&wanted.volume_attributes_class_name, &offered.volume_attributes_class_name, "");
    let lacks_mode = wanted.access_modes.iter().flatten().any(|mode| !access_modes(volume).contains(mode));
    let defects = [
        (is_deleting(&volume.metadata), "the volume is marked for deletion"),
        (capacity_bytes(volume) < requested_bytes(claim), "requested PV is too small"),
        (other_attributes, "volumeAttributesClassName does not match"),
        (differ(&wanted.volume_mode, &offered.volume_mode, "Filesystem"), "incompatible volumeMode"),
        (lacks_mode, "incompatible accessMode"),
    ];
    defects.into_iter().find_map(|(applies, text)| applies.then_some(text))
}

fn access_modes(volume: &PersistentVolume) -> &[String] {
    volume.spec.as_ref().and_then(|spec| spec.access_modes.as_deref()).unwrap_or_default()
}
