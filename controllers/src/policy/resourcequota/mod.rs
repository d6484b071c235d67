//! resourcequota: the status of every quota says what it limits, and what is used of it.
//!
//! The apiserver refuses what exceeds a quota, and adds to the status what it lets through. This gives back what is gone, and counts
//! what was there before the quota. Both measure by `balsa_machinery::quota`.
//!
//! In: quotas, pods, services, volume and resource claims, and of everything else how many there are. Out: `status.hard` and `status.used`.
//! Source: KEP-19 (scopes) and the Kubernetes documentation, "Resource Quotas".

mod ledger;
mod plan;

use balsa_client::{ObjectKey, Resource};
use balsa_controller_runtime::object::{is_deleting, key_of, namespace_of};
use balsa_controller_runtime::pod::is_terminated;
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::{Change, Delta, World};
use k8s_openapi::api::core::v1::{Pod, ResourceQuota, ResourceRequirements};

pub use plan::plan;

pub const CONTROLLER: Controller =
    Controller { name: "resourcequota-controller", workers: 5, keys: &keys, plan: &plan };

/// Keys are quotas. What is created was added by the apiserver already, so only what goes or shrinks wakes them.
fn keys(world: &World, change: &Change) -> Vec<ObjectKey> {
    match change {
        Change::ResourceQuota(delta) => {
            let changed = delta.new.as_ref().filter(|quota| says_something_new(delta.old.as_deref(), quota));
            changed.map(|quota| key_of(&quota.metadata)).into_iter().collect()
        }
        Change::Pod(delta) => {
            ledger::follow(world, delta.latest());
            if delta.new.as_ref().is_none_or(|pod| lets_go(delta, pod)) {
                all_of(world, delta)
            } else {
                Vec::new()
            }
        }
        Change::Service(delta) if delta.old.is_some() => all_of(world, delta),
        Change::PersistentVolumeClaim(delta) if delta.old.is_some() => all_of(world, delta),
        Change::ResourceClaim(delta) if delta.new.is_none() => all_of(world, delta),
        // The class decides which extended resource its claims count towards.
        Change::DeviceClass(_) => world.resource_quotas.keys(),
        Change::Graph(change) if change.removed => quotas_of(world, &change.vertex.key.namespace),
        // The graph follows a new kind a moment after it is served, and a count in between has missed its objects.
        Change::Graph(change) if change.old.is_none() && change.vertex.kind.group.contains('.') => {
            let (kind, namespace) = (&change.vertex.kind, &change.vertex.key.namespace);
            let name = format!("count/{}.{}", kind.plural, kind.group);
            let mut quotas = world.resource_quotas.in_namespace(namespace);
            quotas.retain(|quota| {
                quota.spec.iter().flat_map(|spec| &spec.hard).any(|hard| hard.contains_key(&name))
            });
            quotas.iter().map(|quota| key_of(&quota.metadata)).collect()
        }
        _ => Vec::new(),
    }
}

/// Its own status tells nothing, unless somebody wrote limits there that are not the quota's.
fn says_something_new(old: Option<&ResourceQuota>, quota: &ResourceQuota) -> bool {
    let hard = |quota: &ResourceQuota| quota.spec.as_ref().and_then(|spec| spec.hard.clone());
    let shown = quota.status.as_ref().and_then(|status| status.hard.clone());
    old.is_none_or(|old| hard(old) != hard(quota)) || shown != hard(quota)
}

/// It has ended or is being ended, has left the scope `NotTerminating`, or was resized.
fn lets_go(delta: &Delta<Pod>, pod: &Pod) -> bool {
    let has_gone = |pod: &Pod| (is_terminated(pod), is_deleting(&pod.metadata));
    let deadline = |pod: &Pod| pod.spec.as_ref()?.active_deadline_seconds;
    delta.old.as_ref().is_some_and(|old| {
        has_gone(old) != has_gone(pod)
            || deadline(old) != deadline(pod)
            || sizes(old).zip(sizes(pod)).any(|(old, new)| old.is_some() && old != new)
    })
}

/// The wanted resources, then those that the node has granted.
fn sizes(pod: &Pod) -> impl Iterator<Item = &Option<ResourceRequirements>> {
    let wanted = pod.spec.iter().flat_map(|spec| {
        let containers = spec.containers.iter().chain(spec.init_containers.iter().flatten());
        containers.map(|container| &container.resources).chain([&spec.resources])
    });
    let granted = pod.status.iter().flat_map(|status| {
        let containers = status.container_statuses.iter().chain(&status.init_container_statuses).flatten();
        [&status.resources].into_iter().chain(containers.map(|container| &container.resources))
    });
    wanted.chain(granted)
}

fn all_of<K: Resource>(world: &World, delta: &Delta<K>) -> Vec<ObjectKey> {
    quotas_of(world, namespace_of(delta.latest().metadata()))
}

fn quotas_of(world: &World, namespace: &str) -> Vec<ObjectKey> {
    let quotas = world.resource_quotas.in_namespace(namespace);
    quotas.iter().map(|quota| key_of(&quota.metadata)).collect()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn every_update_that_can_lower_a_pods_usage_wakes_the_quotas() {
        let containers = json!([{ "name": "a", "resources": { "requests": { "cpu": "2" } } }]);
        let old = json!({
            "spec": { "activeDeadlineSeconds": null, "containers": containers },
            "status": { "phase": "Pending", "containerStatuses": containers },
        });
        let pod = |value: &Value| serde_json::from_value::<Pod>(value.clone()).unwrap();
        for (path, value, wakes) in [
            ("/spec/activeDeadlineSeconds", json!(60), true),
            ("/spec/containers/0/resources/requests/cpu", json!("1"), true),
            ("/status/containerStatuses/0/resources/requests/cpu", json!("1"), true),
            ("/status/phase", json!("Failed"), true),
            ("/status/phase", json!("Running"), false),
        ] {
            let mut new = old.clone();
            *new.pointer_mut(path).unwrap() = value;
            assert_eq!(
                lets_go(&Delta { old: Some(Arc::new(pod(&old))), new: None }, &pod(&new)),
                wakes,
                "{path}"
            );
        }
    }
}
