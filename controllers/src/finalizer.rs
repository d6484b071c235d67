//! Adds and removes the finalizer of a controller.

use balsa_client::Resource;
use balsa_controller_runtime::object::{has_finalizer, is_deleting};
use balsa_controller_runtime::reconcile::world::action::Action;

/// Whether only the finalizer keeps it, as far as this controller knows.
pub fn waits<K: Resource>(object: &K, finalizer: &str) -> bool {
    is_deleting(object.metadata()) && has_finalizer(object.metadata(), finalizer)
}

/// Adds the finalizer, unless the object has it or is being deleted.
pub fn adopted<K: Resource + std::fmt::Debug>(object: &K, finalizer: &str) -> Option<Action> {
    if is_deleting(object.metadata()) || has_finalizer(object.metadata(), finalizer) {
        return None;
    }
    let mut object = object.clone();
    object.metadata_mut().finalizers.get_or_insert_default().push(finalizer.to_owned());
    Some(Action::update(object))
}

pub fn released<K: Resource + std::fmt::Debug>(object: &K, finalizer: &str) -> Action {
    let mut object = object.clone();
    object.metadata_mut().finalizers.get_or_insert_default().retain(|known| known != finalizer);
    Action::update(object)
}
