//! Questions about devices and their pools that several controllers ask (KEP-4381).

use std::sync::Arc;

use k8s_openapi::api::resource::v1::{DeviceRequestAllocationResult, ResourceClaim, ResourceSlice};

use crate::world::{POOL, World};

/// The slice's value in the index [`POOL`].
pub fn pool_of_slice(slice: &ResourceSlice) -> String {
    format!("{}/{}", slice.spec.driver, slice.spec.pool.name)
}

pub fn pool_of_device(device: &DeviceRequestAllocationResult) -> String {
    format!("{}/{}", device.driver, device.pool)
}

/// The slices of the pool's newest generation. The driver is about to replace the others.
pub fn current_slices(world: &World, pool: &str) -> Vec<Arc<ResourceSlice>> {
    let mut slices = world.resource_slices.by_index(POOL, pool);
    let newest = slices.iter().map(|slice| slice.spec.pool.generation).max();
    slices.retain(|slice| Some(slice.spec.pool.generation) == newest);
    slices
}

pub fn allocated(claim: &ResourceClaim) -> &[DeviceRequestAllocationResult] {
    let allocation = claim.status.as_ref().and_then(|status| status.allocation.as_ref());
    allocation.and_then(|allocation| allocation.devices.as_ref()?.results.as_deref()).unwrap_or_default()
}
