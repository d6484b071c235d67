//! These controllers look after nodes and their devices.

pub mod device_taint_eviction;
pub mod node_lifecycle;
pub mod node_ttl;
pub mod pool_status;
pub mod resourceclaim;
pub mod taint_eviction;

use std::sync::Arc;

use balsa_controller_runtime::reconcile::world::{POOL, World};
use k8s_openapi::api::resource::v1::ResourceSlice;

/// The slices of the pool's newest generation. The driver is about to replace the others.
pub fn current_slices(world: &World, pool: &str) -> Vec<Arc<ResourceSlice>> {
    let mut slices = world.resource_slices.by_index(POOL, pool);
    let newest = slices.iter().map(|slice| slice.spec.pool.generation).max();
    slices.retain(|slice| Some(slice.spec.pool.generation) == newest);
    slices
}
