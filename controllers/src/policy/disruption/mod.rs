//! disruption: counts how many pods of each PodDisruptionBudget may be evicted now.
//!
//! In: budgets, pods, and the scale of the pods' owners. Out: the budget's status, which the apiserver's eviction obeys. Of an eviction
//! that it let through the apiserver writes the pod into `disruptedPods`; the entry is dropped here when the pod is on its way out, or
//! was not deleted within two minutes.
//!
//! ```text
//! pods ──► their owners ──► scale (tables, or asked for live) ──► expected ──► desired ──► healthy − desired = allowed
//!                               │ cannot be known: none is allowed, and the condition says why
//! ```
//! Source: KEP-85 and the Kubernetes documentation, "Specifying a Disruption Budget for your Application".

mod expected;
mod plan;
mod scale;
mod spared;
mod status;

use balsa_client::{ObjectKey, Resource};
use balsa_controller_runtime::object::{controller_of, key_of, namespace_of};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::{Change, Delta, World};
use balsa_machinery::labels::matches;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;

pub use plan::plan;

pub const CONTROLLER: Controller =
    Controller { name: "disruption-controller", workers: 1, keys: &keys, plan: &plan };

/// Keys are budgets, and pods that were spared ([`spared`]).
fn keys(world: &World, change: &Change) -> Vec<ObjectKey> {
    match change {
        Change::PodDisruptionBudget(delta) => vec![delta.key()],
        Change::Pod(delta) => {
            for owner in delta.states().filter_map(|pod| controller_of(&pod.metadata)) {
                world.findings.forget_scale(&owner.uid);
            }
            let spared = delta.new.as_ref().filter(|pod| spared::is_marked(pod));
            let spared = spared.map(|pod| spared::key_of(pod));
            budgets_of(world, delta).into_iter().chain(spared).collect()
        }
        Change::Deployment(delta) => resized(world, delta, |one| one.spec.replicas),
        Change::ReplicaSet(delta) => resized(world, delta, |one| one.spec.replicas),
        Change::StatefulSet(delta) => resized(world, delta, |one| one.spec.replicas),
        _ => Vec::new(),
    }
}

/// The budgets that select the pod as it was or is.
fn budgets_of(world: &World, delta: &Delta<Pod>) -> Vec<ObjectKey> {
    let budgets = world.disruption_budgets.in_namespace(namespace_of(&delta.latest().metadata));
    let concerned = budgets.iter().filter(|budget| delta.states().any(|pod| selects(budget, pod)));
    concerned.map(|budget| key_of(&budget.metadata)).collect()
}

/// The budgets of the namespace, when the wanted number of pods changed: it may not show in any pod.
fn resized<K: Resource>(world: &World, delta: &Delta<K>, replicas: fn(&K) -> Option<i32>) -> Vec<ObjectKey> {
    let size = |state: &Option<std::sync::Arc<K>>| state.as_ref().map(|state| replicas(state));
    if size(&delta.old) == size(&delta.new) {
        return Vec::new();
    }
    let budgets = world.disruption_budgets.in_namespace(namespace_of(delta.latest().metadata()));
    budgets.iter().map(|budget| key_of(&budget.metadata)).collect()
}

/// An empty selector selects every pod of the namespace, a missing one none.
fn selects(budget: &PodDisruptionBudget, pod: &Pod) -> bool {
    let selector = budget.spec.as_ref().and_then(|spec| spec.selector.as_ref());
    selector.is_some_and(|selector| matches(selector, pod.metadata.labels.as_ref()))
}
