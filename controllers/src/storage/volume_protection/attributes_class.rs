//! A class of volume attributes stays while a claim or volume has it, had it, or is to have it.

use balsa_client::ObjectKey;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::{Change, World};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim};

use crate::finalizer::{adopted, released, waits};

const FINALIZER: &str = "kubernetes.io/vac-protection";

pub(super) fn keys(_: &World, change: &Change) -> Vec<ObjectKey> {
    let names: Vec<String> = match change {
        Change::VolumeAttributesClass(delta) => return vec![delta.key()],
        Change::PersistentVolumeClaim(delta) => delta.states().flat_map(named_by_claim).collect(),
        Change::PersistentVolume(delta) => delta.states().filter_map(named_by_volume).collect(),
        _ => Vec::new(),
    };
    names.into_iter().map(|name| ObjectKey::new("", name)).collect()
}

pub(super) fn plan(world: &World, key: &ObjectKey, _: Timestamp) -> Vec<Action> {
    let Some(class) = world.attributes_classes.find(key) else { return Vec::new() };
    if !waits(&*class, FINALIZER) {
        return adopted(&*class, FINALIZER).into_iter().collect();
    }
    let is_used =
        world.volumes.list().iter().any(|volume| named_by_volume(volume).as_ref() == Some(&key.name))
            || world.volume_claims.list().iter().any(|claim| named_by_claim(claim).contains(&key.name));
    if is_used { Vec::new() } else { vec![released(&*class, FINALIZER)] }
}

fn named_by_volume(volume: &PersistentVolume) -> Option<String> {
    volume.spec.as_ref()?.volume_attributes_class_name.clone()
}

fn named_by_claim(claim: &PersistentVolumeClaim) -> Vec<String> {
    let wanted = claim.spec.as_ref().and_then(|spec| spec.volume_attributes_class_name.clone());
    let status = claim.status.as_ref();
    let present = status.and_then(|status| status.current_volume_attributes_class_name.clone());
    let change = status.and_then(|status| status.modify_volume_status.as_ref());
    let target = change.and_then(|change| change.target_volume_attributes_class_name.clone());
    [wanted, present, target].into_iter().flatten().filter(|name| !name.is_empty()).collect()
}
