//! Computes when the taints of a claim's devices evict its pods.

use std::sync::Arc;

use balsa_base::flags::kubernetes::Gate;
use balsa_client::ObjectKey;
use balsa_controller_runtime::device::{allocated, consumers, pool_of_device, selects, tolerates};
use balsa_controller_runtime::object::{created_at, namespace_of, plus_seconds, uid_of};
use balsa_controller_runtime::reconcile::world::World;
use balsa_machinery::taint::NO_EXECUTE;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::api::resource::v1::{
    DeviceRequestAllocationResult as Allocated, DeviceTaint, ResourceClaim,
};
use k8s_openapi::api::resource::v1beta2::{self, DeviceTaintRule};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

use crate::nodes::current_slices;
use crate::nodes::resourceclaim::claim_names;

/// Rules count only while their gate is on.
pub fn rules(world: &World) -> Vec<Arc<DeviceTaintRule>> {
    if world.settings.features.is_on(Gate::DraDeviceTaintRules) {
        world.device_taint_rules.list()
    } else {
        Vec::new()
    }
}

/// The claims that the pod names and that are reserved for it.
pub fn claims_of(world: &World, pod: &Pod) -> Vec<Arc<ResourceClaim>> {
    let named =
        claim_names(pod).filter_map(|name| world.resource_claims.get(namespace_of(&pod.metadata), name));
    named
        .filter(|claim| consumers(claim).iter().any(|consumer| consumer.uid == uid_of(&pod.metadata)))
        .collect()
}

pub fn pods_of(claim: &ResourceClaim) -> impl Iterator<Item = ObjectKey> {
    let pods = consumers(claim).iter().filter(|consumer| consumer.resource == "pods");
    pods.map(|pod| ObjectKey::new(namespace_of(&claim.metadata), &pod.name))
}

pub fn selected<'a>(rule: &DeviceTaintRule, claim: &'a ResourceClaim) -> impl Iterator<Item = &'a Allocated> {
    allocated(claim).iter().filter(move |one| selects(rule, [&one.driver, &one.pool, &one.device]))
}

/// The earliest eviction by any taint.
pub fn deadline(world: &World, claim: &ResourceClaim) -> Option<Timestamp> {
    let evicting = rules(world).into_iter().filter(|rule| rule.spec.taint.effect == NO_EXECUTE);
    let by_slices = allocated(claim).iter().filter_map(|device| slice_deadline(world, device));
    evicting.filter_map(|rule| rule_deadline(&rule, claim)).chain(by_slices).min()
}

/// The eviction by this rule, assuming that its effect is NoExecute.
pub fn rule_deadline(rule: &DeviceTaintRule, claim: &ResourceClaim) -> Option<Timestamp> {
    let v1beta2::DeviceTaint { effect, key, time_added, value } = rule.spec.taint.clone();
    let taint = DeviceTaint { effect, key, time_added, value };
    selected(rule, claim).filter_map(|device| tolerated_until(device, &taint, &rule.metadata)).min()
}

fn slice_deadline(world: &World, device: &Allocated) -> Option<Timestamp> {
    current_slices(world, &pool_of_device(device)).iter().find_map(|slice| {
        let published =
            slice.spec.devices.iter().flatten().find(|published| published.name == device.device)?;
        let taints = published.taints.iter().flatten().filter(|taint| taint.effect == NO_EXECUTE);
        taints.filter_map(|taint| tolerated_until(device, taint, &slice.metadata)).min()
    })
}

/// `None` if a toleration has no time limit; otherwise the shortest limit counts.
fn tolerated_until(device: &Allocated, taint: &DeviceTaint, source: &ObjectMeta) -> Option<Timestamp> {
    let evicting = (taint.key.as_str(), taint.value.as_deref(), NO_EXECUTE);
    let matching = device.tolerations.iter().flatten().filter(|toleration| tolerates(toleration, evicting));
    let limits: Vec<i64> = matching.map(|toleration| toleration.toleration_seconds).collect::<Option<_>>()?;
    let since = taint.time_added.as_ref().map_or(created_at(source), |time| time.0);
    Some(plus_seconds(since, limits.into_iter().min().unwrap_or(0).max(0)))
}
