//! Counts the published and the allocated devices of pools.

use std::collections::BTreeSet;

use balsa_controller_runtime::device::{allocated, pool_of_device, pool_of_slice};
use balsa_controller_runtime::reconcile::world::{POOL, World};
use k8s_openapi::api::resource::v1alpha3::{PoolStatus, ResourcePoolStatusRequestSpec};

use crate::nodes::current_slices;

/// The pools that the request asks for, ordered by name.
pub fn pools(world: &World, wanted: &ResourcePoolStatusRequestSpec) -> Vec<PoolStatus> {
    let mut slices = world.resource_slices.list();
    slices.retain(|slice| {
        slice.spec.driver == wanted.driver
            && wanted.pool_name.as_ref().is_none_or(|name| *name == slice.spec.pool.name)
    });
    let pools: BTreeSet<_> = slices.iter().map(|slice| pool_of_slice(slice)).collect();
    pools.iter().filter_map(|pool| count(world, pool)).collect()
}

fn count(world: &World, pool: &str) -> Option<PoolStatus> {
    let slices = current_slices(world, pool);
    let first = &slices.first()?.spec;
    let status = PoolStatus {
        driver: first.driver.clone(),
        pool_name: first.pool.name.clone(),
        generation: first.pool.generation,
        node_name: first
            .node_name
            .clone()
            .filter(|_| slices.iter().all(|slice| slice.spec.node_name == first.node_name)),
        ..PoolStatus::default()
    };
    let (seen, expected) = (slices.len() as i32, first.pool.resource_slice_count);
    if i64::from(seen) < expected {
        let problem = format!("the pool is incomplete: its driver has published {seen} of {expected} slices");
        return Some(PoolStatus { validation_error: Some(problem), ..status });
    }
    let total = slices.iter().flat_map(|slice| slice.spec.devices.iter().flatten()).count() as i32;
    let claims = world.resource_claims.by_index(POOL, pool);
    let taken = claims
        .iter()
        .flat_map(|claim| allocated(claim))
        .filter(|device| pool_of_device(device) == pool)
        .count() as i32;
    Some(PoolStatus {
        resource_slice_count: Some(seen),
        total_devices: Some(total),
        allocated_devices: Some(taken),
        available_devices: Some((total - taken).max(0)),
        // Kubernetes 1.36 counts no device as unavailable, not even a tainted one.
        unavailable_devices: Some(0),
        ..status
    })
}
