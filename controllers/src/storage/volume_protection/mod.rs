//! persistentvolumeclaim-protection, persistentvolume-protection and volumeattributesclass-protection: what is in use stays.
//!
//! The apiserver gives each of these objects a finalizer. An object that is being deleted loses it when nothing uses it:
//!
//! | object | is used by |
//! |---|---|
//! | claim | a pod that has a node |
//! | volume | the claim that it is bound to |
//! | class of volume attributes | claims and volumes that name it |
//!
//! Source: KEP-498 and the Kubernetes documentation, "Storage Object in Use Protection".

mod attributes_class;
mod claim;
mod unused;
mod volume;

use balsa_controller_runtime::reconcile::driver::Controller;

pub const CLAIMS: Controller = Controller {
    name: "persistentvolumeclaim-protection-controller",
    workers: 1,
    keys: &claim::keys,
    plan: &claim::plan,
};
pub const VOLUMES: Controller = Controller {
    name: "persistentvolume-protection-controller",
    workers: 1,
    keys: &volume::keys,
    plan: &volume::plan,
};
pub const ATTRIBUTES_CLASSES: Controller = Controller {
    name: "volumeattributesclass-protection-controller",
    workers: 1,
    keys: &attributes_class::keys,
    plan: &attributes_class::plan,
};
