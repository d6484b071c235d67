//! Plans one volume's phase. A provisioner deletes the data of a `Released` volume, so the apiserver must confirm first that
//! the claim is gone.

use balsa_controller_runtime::object::{annotation, name_of, uid_of};
use balsa_controller_runtime::reconcile::questions::IfGone;
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::reconcile::world::action::{Action, Severity};
use balsa_controller_runtime::target::Target;
use balsa_controller_runtime::volume::{reservation, volume_name};
use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim};

use super::BOUND_BY_CONTROLLER;

const PROVISIONED_BY: &str = "pv.kubernetes.io/provisioned-by";

pub fn plan(world: &World, volume: &PersistentVolume) -> Vec<Action> {
    let Some((key, uid)) = reservation(volume).filter(|(key, uid)| !uid.is_empty() && !key.name.is_empty())
    else {
        return set_phase(volume, "Available", None).into_iter().collect();
    };
    match world.volume_claims.find(&key).filter(|claim| uid_of(&claim.metadata) == uid) {
        None if matches!(phase(volume), "Released" | "Failed") => release(volume),
        None => vec![Action::ask(IfGone {
            target: Target::named::<PersistentVolumeClaim>(key, uid),
            then: release(volume),
        })],
        // The claim's plan completes the binding.
        Some(claim) if ["", name_of(&volume.metadata)].contains(&volume_name(&claim)) => Vec::new(),
        // The claim got another volume while this one was being provisioned.
        Some(_) if annotation(&volume.metadata, PROVISIONED_BY).is_some() && policy(volume) == "Delete" => {
            release(volume)
        }
        Some(_) => vec![unbind(volume)],
    }
}

pub fn phase(volume: &PersistentVolume) -> &str {
    volume.status.as_ref().and_then(|status| status.phase.as_deref()).unwrap_or("Pending")
}

pub fn set_phase(volume: &PersistentVolume, wanted: &str, message: Option<String>) -> Option<Action> {
    (phase(volume) != wanted).then(|| {
        let mut volume = volume.clone();
        let status = volume.status.get_or_insert_default();
        (status.phase, status.message) = (Some(wanted.to_owned()), message);
        Action::update_status(volume)
    })
}

fn release(volume: &PersistentVolume) -> Vec<Action> {
    let has_deleter = volume.spec.as_ref().is_some_and(|spec| spec.csi.is_some())
        || annotation(&volume.metadata, PROVISIONED_BY)
            .is_some_and(|name| !name.starts_with("kubernetes.io/"));
    let (reason, problem) = match (phase(volume), policy(volume)) {
        ("Released", "Recycle") => ("VolumeFailedRecycle", "Balsa does not recycle volumes"),
        ("Released", "Delete") if !has_deleter => {
            ("VolumeFailedDelete", "no provisioner can delete this volume")
        }
        ("Failed", _) => return Vec::new(),
        _ => return set_phase(volume, "Released", None).into_iter().collect(),
    };
    let message = format!("{problem}: remove its data, then delete the volume or its claimRef");
    let failed = set_phase(volume, "Failed", Some(message.clone()));
    failed.into_iter().chain([Action::note(volume, Severity::Warning, reason, message)]).collect()
}

/// A reservation that a user made stays, without the uid.
fn unbind(volume: &PersistentVolume) -> Action {
    let mut volume = volume.clone();
    let is_ours =
        volume.metadata.annotations.as_mut().and_then(|all| all.remove(BOUND_BY_CONTROLLER)).is_some();
    match &mut volume.spec.get_or_insert_default().claim_ref {
        Some(claim) if !is_ours => claim.uid = None,
        claim => *claim = None,
    }
    Action::update(volume)
}

fn policy(volume: &PersistentVolume) -> &str {
    volume.spec.as_ref().and_then(|spec| spec.persistent_volume_reclaim_policy.as_deref()).unwrap_or("Retain")
}
