//! Questions about persistent volumes and claims that several controllers ask.

use std::collections::BTreeMap;
use std::sync::Arc;

use balsa_client::ObjectKey;
use balsa_machinery::Quantity as Amount;
use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;

use crate::object::{key_of, uid_of};
use crate::world::World;

/// Empty if the claim names none.
pub fn volume_name(claim: &PersistentVolumeClaim) -> &str {
    claim.spec.as_ref().and_then(|spec| spec.volume_name.as_deref()).unwrap_or_default()
}

/// Key and uid of `claimRef`. The uid is empty while a user has only reserved the volume for a name.
pub fn reservation(volume: &PersistentVolume) -> Option<(ObjectKey, &str)> {
    let claim = volume.spec.as_ref()?.claim_ref.as_ref()?;
    let key =
        ObjectKey::new(claim.namespace.clone().unwrap_or_default(), claim.name.clone().unwrap_or_default());
    Some((key, claim.uid.as_deref().unwrap_or_default()))
}

/// The volume of a claim, if the two name each other.
pub fn bound_volume(world: &World, claim: &PersistentVolumeClaim) -> Option<Arc<PersistentVolume>> {
    let volume = world.volumes.get("", volume_name(claim))?;
    (reservation(&volume)? == (key_of(&claim.metadata), uid_of(&claim.metadata))).then_some(volume)
}

pub fn requested_bytes(claim: &PersistentVolumeClaim) -> i64 {
    storage_bytes(claim.spec.as_ref().and_then(|spec| spec.resources.as_ref()?.requests.as_ref()))
}

pub fn capacity_bytes(volume: &PersistentVolume) -> i64 {
    storage_bytes(volume.spec.as_ref().and_then(|spec| spec.capacity.as_ref()))
}

fn storage_bytes(resources: Option<&BTreeMap<String, Quantity>>) -> i64 {
    resources
        .and_then(|resources| Amount::parse(&resources.get("storage")?.0).ok())
        .map_or(0, |amount| amount.value())
}
