//! Plans the condition `EvictionInProgress` of one rule. A rule with the effect None gets a forecast, once per generation.

use std::collections::BTreeSet;
use std::sync::Arc;

use balsa_client::ObjectKey;
use balsa_controller_runtime::device::{pool_of_slice, selects};
use balsa_controller_runtime::object::{name_of, plus_seconds, time_until};
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_machinery::taint::NO_EXECUTE;
use jiff::Timestamp;
use k8s_openapi::api::resource::v1::ResourceClaim;
use k8s_openapi::api::resource::v1beta2::DeviceTaintRule;

use super::pod::is_evictable;
use super::taints::{claims_of, pods_of, rule_deadline, rules, selected};
use crate::condition;
use crate::limits::TAINT_RULE_STATUS_SECONDS;
use crate::nodes::current_slices;

const IN_PROGRESS: &str = "EvictionInProgress";

pub fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Option<Action> {
    let rule = rules(world).into_iter().find(|rule| name_of(&rule.metadata) == key.name)?;
    let old = rule.status.as_ref().and_then(|status| condition::find(&status.conditions, IN_PROGRESS));
    let old = old.filter(|old| old.observed_generation == rule.metadata.generation);
    let (status, reason, message) = match rule.spec.taint.effect.as_str() {
        NO_EXECUTE => {
            let next = old.map(|old| plus_seconds(old.last_transition_time.0, TAINT_RULE_STATUS_SECONDS));
            if let Some(after) = next.and_then(|next| time_until(next, now)) {
                return Some(Action::LookAgain { after });
            }
            match affected_pods(world, &rule) {
                Some(pods) => ("True", "PodsPendingEviction", format!("{pods} must be evicted.")),
                None => ("False", "Completed", "No pod is left to evict.".to_owned()),
            }
        }
        _ if old.is_some() => return None,
        "None" => ("False", "NoEffect", forecast(world, &rule)),
        _ => ("False", "OtherEffect", "Only the effect NoExecute evicts pods.".to_owned()),
    };
    if old.is_some_and(|old| old.message == message) {
        return None;
    }
    let mut rule = Arc::unwrap_or_clone(rule);
    let new = condition::new(&rule.metadata, [IN_PROGRESS, status, reason, &message], now);
    condition::set(&mut rule.status.get_or_insert_default().conditions, new);
    Some(Action::update_status(rule))
}

fn forecast(world: &World, rule: &DeviceTaintRule) -> String {
    let pools: BTreeSet<_> = world.resource_slices.list().iter().map(|slice| pool_of_slice(slice)).collect();
    let published = pools.iter().flat_map(|pool| current_slices(world, pool)).map(|slice| {
        let devices = slice.spec.devices.iter().flatten();
        devices
            .filter(|device| selects(rule, [&slice.spec.driver, &slice.spec.pool.name, &device.name]))
            .count()
    });
    let allocated = world.resource_claims.list().iter().map(|claim| selected(rule, claim).count()).sum();
    format!(
        "{} selected. {} selected. NoExecute would evict {}. Change or recreate the rule to count again.",
        counted(published.sum(), "published device"),
        counted(allocated, "allocated device"),
        affected_pods(world, rule).as_deref().unwrap_or("no pod"),
    )
}

/// For example "3 pods in 1 namespace"; `None` if there is no such pod.
fn affected_pods(world: &World, rule: &DeviceTaintRule) -> Option<String> {
    let is_hit = |claim: &Arc<ResourceClaim>| rule_deadline(rule, claim).is_some();
    let mut claims = world.resource_claims.list();
    claims.retain(is_hit);
    let mut pods: BTreeSet<_> = claims.iter().flat_map(|claim| pods_of(claim)).collect();
    pods.retain(|key| {
        world
            .pods
            .find(key)
            .is_some_and(|pod| is_evictable(&pod) && claims_of(world, &pod).iter().any(is_hit))
    });
    let namespaces: BTreeSet<_> = pods.iter().map(|key| &key.namespace).collect();
    (!pods.is_empty())
        .then(|| format!("{} in {}", counted(pods.len(), "pod"), counted(namespaces.len(), "namespace")))
}

fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
