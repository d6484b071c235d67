//! device-taint-eviction: deletes pods whose devices have a NoExecute taint that their claims do not tolerate (KEP-5055).
//!
//! Taints come from ResourceSlices and from DeviceTaintRules (`taints.rs`). A key with a namespace is a pod (`pod.rs`); a key
//! without one is a rule, whose status reports the progress (`rule.rs`).

mod pod;
mod rule;
mod taints;

use balsa_client::ObjectKey;
use balsa_controller_runtime::device::pool_of_slice;
use balsa_controller_runtime::object::key_of;
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::{Change, POOL, World};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::api::resource::v1::ResourceClaim;

use self::taints::{claims_of, pods_of, rules, selected};

pub const CONTROLLER: Controller =
    Controller { name: "device-taint-eviction-controller", workers: 8, keys: &keys, plan: &plan };

fn keys(world: &World, change: &Change) -> Vec<ObjectKey> {
    match change {
        Change::Pod(delta) => keys_of_pod(world, delta.latest()),
        Change::ResourceClaim(delta) => {
            delta.states().flat_map(|claim| pods_of(claim).chain(rules_of(world, claim))).collect()
        }
        Change::ResourceSlice(delta) => {
            let claims = world.resource_claims.by_index(POOL, &pool_of_slice(delta.latest()));
            claims.iter().flat_map(|claim| pods_of(claim)).collect()
        }
        Change::DeviceTaintRule(delta) => {
            let mut claims = world.resource_claims.list();
            claims.retain(|claim| delta.states().any(|rule| selected(rule, claim).next().is_some()));
            claims.iter().flat_map(|claim| pods_of(claim)).chain([delta.key()]).collect()
        }
        _ => Vec::new(),
    }
}

fn keys_of_pod(world: &World, pod: &Pod) -> Vec<ObjectKey> {
    let claims = claims_of(world, pod);
    if claims.is_empty() {
        return Vec::new();
    }
    claims.iter().flat_map(|claim| rules_of(world, claim)).chain([key_of(&pod.metadata)]).collect()
}

fn rules_of(world: &World, claim: &ResourceClaim) -> Vec<ObjectKey> {
    rules(world)
        .iter()
        .filter(|rule| selected(rule, claim).next().is_some())
        .map(|rule| key_of(&rule.metadata))
        .collect()
}

fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    if key.namespace.is_empty() {
        rule::plan(world, key, now).into_iter().collect()
    } else {
        pod::plan(world, key, now)
    }
}
