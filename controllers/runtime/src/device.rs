//! Reads devices, their pools and their taints (KEP-4381).

use k8s_openapi::api::resource::v1::{
    DeviceRequestAllocationResult, DeviceToleration, ResourceClaim, ResourceClaimConsumerReference,
    ResourceSlice,
};
use k8s_openapi::api::resource::v1beta2::DeviceTaintRule;

/// The slice's value in the index of pools.
pub fn pool_of_slice(slice: &ResourceSlice) -> String {
    format!("{}/{}", slice.spec.driver, slice.spec.pool.name)
}

pub fn pool_of_device(device: &DeviceRequestAllocationResult) -> String {
    format!("{}/{}", device.driver, device.pool)
}

pub fn allocated(claim: &ResourceClaim) -> &[DeviceRequestAllocationResult] {
    let allocation = claim.status.as_ref().and_then(|status| status.allocation.as_ref());
    allocation.and_then(|allocation| allocation.devices.as_ref()?.results.as_deref()).unwrap_or_default()
}

pub fn consumers(claim: &ResourceClaim) -> &[ResourceClaimConsumerReference] {
    claim.status.as_ref().and_then(|status| status.reserved_for.as_deref()).unwrap_or_default()
}

/// A rule without a selector selects no device, and one with an empty selector selects all.
#[inline]
pub fn selects(rule: &DeviceTaintRule, [driver, pool, device]: [&String; 3]) -> bool {
    rule.spec.device_selector.as_ref().is_some_and(|selector| {
        let pairs = [(&selector.driver, driver), (&selector.pool, pool), (&selector.device, device)];
        pairs.into_iter().all(|(wanted, name)| wanted.as_ref().is_none_or(|wanted| wanted == name))
    })
}

#[inline]
pub fn tolerates(toleration: &DeviceToleration, (key, value, effect): (&str, Option<&str>, &str)) -> bool {
    let covers = |own: Option<&str>, other| own.is_none_or(|own| own.is_empty() || own == other);
    covers(toleration.key.as_deref(), key)
        && covers(toleration.effect.as_deref(), effect)
        && (toleration.operator.as_deref() == Some("Exists")
            || toleration.value.as_deref().unwrap_or_default() == value.unwrap_or_default())
}
