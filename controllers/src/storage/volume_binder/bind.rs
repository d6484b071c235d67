//! The four writes of a binding: the volume's spec and status, then the claim's spec and status.

use balsa_controller_runtime::object::{annotate, annotation, reference_to};
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::volume::{reservation, volume_name};
use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;

use super::volume::set_phase;
use super::{BIND_COMPLETED, BOUND_BY_CONTROLLER};

/// The first write that is still missing. The volume must be free, or reserved for this claim.
pub fn next_step(claim: &PersistentVolumeClaim, volume: &PersistentVolume) -> Option<Action> {
    reserve(claim, volume)
        .or_else(|| set_phase(volume, "Bound", None))
        .or_else(|| name_volume(claim, volume))
        .or_else(|| report(claim, volume))
}

fn reserve(claim: &PersistentVolumeClaim, volume: &PersistentVolume) -> Option<Action> {
    let mut reserved = volume.clone();
    match reservation(volume) {
        None => annotate(&mut reserved.metadata, BOUND_BY_CONTROLLER, "yes"),
        Some((_, "")) => {}
        Some(_) => return None,
    }
    reserved.spec.get_or_insert_default().claim_ref = Some(reference_to(claim));
    Some(Action::update(reserved))
}

fn name_volume(claim: &PersistentVolumeClaim, volume: &PersistentVolume) -> Option<Action> {
    let mut named = claim.clone();
    if volume_name(claim).is_empty() {
        named.spec.get_or_insert_default().volume_name = volume.metadata.name.clone();
        annotate(&mut named.metadata, BOUND_BY_CONTROLLER, "yes");
    }
    annotate(&mut named.metadata, BIND_COMPLETED, "yes");
    (named != *claim).then(|| Action::update(named))
}

fn report(claim: &PersistentVolumeClaim, volume: &PersistentVolume) -> Option<Action> {
    let spec = volume.spec.as_ref()?;
    let mut bound = claim.clone();
    let status = bound.status.get_or_insert_default();
    status.access_modes = spec.access_modes.clone();
    // From then on, resizers own the capacity and the class of attributes.
    if status.phase.as_deref() != Some("Bound") {
        status.phase = Some("Bound".to_owned());
        status.capacity = spec.capacity.clone();
        // The file system still has this size, and the node grows it when it sees the difference.
        let unexpanded = annotation(&volume.metadata, "volume.alpha.kubernetes.io/pre-resize-capacity");
        if let Some(size) = unexpanded.filter(|size| size.parse::<balsa_machinery::Quantity>().is_ok()) {
            status.capacity.get_or_insert_default().insert("storage".to_owned(), Quantity(size.to_owned()));
        }
        status.current_volume_attributes_class_name = spec.volume_attributes_class_name.clone();
    }
    (bound != *claim).then(|| Action::update_status(bound))
}
