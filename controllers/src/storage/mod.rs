//! These controllers provision, bind, attach and protect volumes.

pub mod attach_detach;
mod class;
pub mod ephemeral_volume;
pub mod local_volume;
pub(crate) mod metrics;
pub mod selinux_warning;
pub mod volume_binder;
pub mod volume_expander;
pub mod volume_protection;

use std::sync::Arc;

use balsa_controller_runtime::object::{key_of, uid_of};
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::volume::{reservation, volume_name};
use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim};

/// The volume of a claim, if the two name each other.
pub fn bound_volume(world: &World, claim: &PersistentVolumeClaim) -> Option<Arc<PersistentVolume>> {
    let volume = world.volumes.get("", volume_name(claim))?;
    (reservation(&volume)? == (key_of(&claim.metadata), uid_of(&claim.metadata))).then_some(volume)
}
