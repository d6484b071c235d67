//! Plans one quota's status.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use balsa_client::{ObjectKey, Resource};
use balsa_controller_runtime::object::time_until;
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_machinery::Quantity as Amount;
use balsa_machinery::json::{entries, items};
use balsa_machinery::quota::{
    Amounts, ExtendedResources, GroupResource, RESOURCE_CLAIMS, add, amount_of, amounts, measure,
};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{ResourceQuota, ResourceQuotaStatus};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use serde_json::Value;

use super::ledger::{self, PODS};

/// The tables do not move as one: what was created at the moment of a count may be missing from it. So a status that was
/// written is counted again.
const COUNT_AGAIN: Duration = Duration::from_secs(2);

/// Of these the objects themselves are looked at, of all others only how many there are.
const MEASURED: [&str; 3] = ["pods", "services", "persistentvolumeclaims"];

pub fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let Some(quota) = world.resource_quotas.find(key) else { return Vec::new() };
    let value = json(&*quota);
    let hard = amounts(&value, "/spec/hard");
    let limits_pods = hard.keys().any(|name| PODS.uses(name));
    let (mut total, next_end) =
        if limits_pods { ledger::usage(world, &quota, now) } else { Default::default() };
    add(&mut total, &used_by_others(world, key, &value, now));
    let used: Amounts = hard.keys().map(|name| (name.clone(), amount_of(&total, name))).collect();
    let mut actions = Vec::new();
    if amounts(&value, "/status/hard") != hard || amounts(&value, "/status/used") != used {
        actions.push(Action::update_status(with_status(&quota, &used)));
        actions.push(Action::LookAgain { after: COUNT_AGAIN });
    }
    actions.extend(next_end.and_then(|end| time_until(end, now)).map(|after| Action::LookAgain { after }));
    actions
}

fn with_status(quota: &ResourceQuota, used: &Amounts) -> ResourceQuota {
    let used: BTreeMap<String, Quantity> =
        used.iter().map(|(name, amount)| (name.clone(), Quantity(amount.to_string()))).collect();
    let hard = quota.spec.as_ref().and_then(|spec| spec.hard.clone());
    let status = ResourceQuotaStatus { hard, used: Some(used) };
    ResourceQuota { status: Some(status), ..quota.clone() }
}

/// The usage of everything but pods.
fn used_by_others(world: &World, key: &ObjectKey, quota: &Value, now: Timestamp) -> Amounts {
    let namespace = &key.namespace;
    let names: Vec<&String> = entries(quota, "/spec/hard").map(|(name, _)| name).collect();
    let mut total = Amounts::new();
    let mut count = |resource: GroupResource<'_>, objects: &dyn Fn() -> Vec<Value>| {
        if names.iter().any(|name| resource.uses(name)) {
            for object in objects() {
                if let Some(usage) = measure(resource, &object, now).counted_by(quota) {
                    add(&mut total, usage);
                }
            }
        }
    };
    let core = |plural| GroupResource { group: "", plural };
    let [_, services, claims] = MEASURED;
    count(core(services), &|| all(world.services.in_namespace(namespace)));
    count(core(claims), &|| all(world.volume_claims.in_namespace(namespace)));
    count(RESOURCE_CLAIMS, &|| all(world.resource_claims.in_namespace(namespace)));
    add(&mut total, &extended_by_claims(world, namespace, quota, now));
    for name in names {
        let resource = GroupResource::counted_as(name);
        if let Some(resource) =
            resource.filter(|one| !one.group.is_empty() || !MEASURED.contains(&one.plural))
        {
            let count = world.graph.count(namespace, resource.group, resource.plural);
            total.insert(name.clone(), Amount::from_units(count));
        }
    }
    total
}

/// What resource claims use of the extended resources that pods request too. A quota with scopes counts no claims.
fn extended_by_claims(world: &World, namespace: &str, quota: &Value, now: Timestamp) -> Amounts {
    let extended = ExtendedResources::of(all(world.device_classes.list()));
    let scopes = ["/spec/scopes", "/spec/scopeSelector/matchExpressions"];
    if scopes.iter().any(|list| !items(quota, list).is_empty())
        || !entries(quota, "/spec/hard").any(|(name, _)| extended.has(name))
    {
        return Amounts::new();
    }
    let pod = |name: &str| world.pods.get(namespace, name).map(|pod| json(&*pod));
    extended.used_by(&all(world.resource_claims.in_namespace(namespace)), pod, now)
}

fn all<K: Resource>(objects: Vec<Arc<K>>) -> Vec<Value> {
    objects.iter().map(|object| json(&**object)).collect()
}

pub fn json<K: Resource>(object: &K) -> Value {
    serde_json::to_value(object).expect("an object of the API is JSON")
}
