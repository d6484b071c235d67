//! Finds the StorageClass behind the name that a claim gives.

use std::sync::Arc;

use balsa_controller_runtime::object::key_of;
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::volume::stands_in_for;
use k8s_openapi::api::storage::v1::StorageClass;

/// The class of this name, or else the first that stands in for it. The scheduler chooses in the same way.
pub(super) fn named(world: &World, name: &str) -> Option<Arc<StorageClass>> {
    world.storage_classes.get("", name).or_else(|| {
        let classes = world.storage_classes.list().into_iter();
        classes.filter(|class| stands_in_for(class) == Some(name)).min_by_key(|class| key_of(&class.metadata))
    })
}
