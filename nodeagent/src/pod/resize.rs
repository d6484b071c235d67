//! In-place resize of containers (KEP-1287). Pure; `resizing` acts on it.
//!
//! ```text
//! asked (the spec) ──the node has room──► allocated (the worker's pod) ──the runtime took it──► in force (the status)
//!                   else PodResizePending                               until then PodResizeInProgress
//! ```
//! A restarted agent takes the resources in the pod's status as allocated and in force, and goes on from there.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use k8s_openapi::api::core::v1::{Container as Spec, Pod, ResourceRequirements};

use super::facts;
use super::observed::Observed;
use super::plan::World;
use crate::admission::Refusal;

pub const PENDING: &str = "PodResizePending";
pub const IN_PROGRESS: &str = "PodResizeInProgress";

#[derive(Debug, Clone, Default)]
pub struct Resize {
    /// Why the asked resources are not allocated.
    pub pending: Option<Refusal>,
    /// By the id of a running container.
    pub in_force: BTreeMap<String, ResourceRequirements>,
    /// Ids of containers that were stopped for a resize. They start again whatever their exit code.
    pub restarting: BTreeSet<String>,
    /// The pod's cgroup or a container must be updated.
    pub is_due: bool,
}

impl Resize {
    /// Must run before each new allocation: a container that is seen for the first time was made from `allocated`.
    pub fn note(&mut self, allocated: &Pod, observed: &Observed) {
        for (id, old) in self.in_force.extract_if(.., |id, _| observed.alive().all(|alive| alive.id != *id)) {
            let ended = observed.containers.iter().find(|container| container.id == id);
            self.is_due |= ended.is_some_and(|ended| resources_of(allocated, &ended.name) != old);
        }
        self.restarting.retain(|id| observed.containers.iter().any(|container| container.id == *id));
        for container in observed.alive() {
            self.in_force
                .entry(container.id.clone())
                .or_insert_with(|| resources_of(allocated, &container.name));
        }
    }

    /// The resources in force, if they are not those of `spec`.
    pub fn outdated(&self, spec: &Spec, id: &str) -> Option<&ResourceRequirements> {
        self.in_force.get(id).filter(|old| **old != spec.resources.clone().unwrap_or_default())
    }

    pub fn needs_restart(&self, spec: &Spec, id: &str) -> bool {
        let Some(old) = self.outdated(spec, id) else { return false };
        let amounts = |of, name| {
            [facts::request(of, name), facts::limit(of, name)].map(|it| it.map(|it| it.milli_value()))
        };
        let mut policies =
            spec.resize_policy.iter().flatten().filter(|it| it.restart_policy == "RestartContainer");
        policies.any(|it| {
            amounts(Some(old), &it.resource_name) != amounts(spec.resources.as_ref(), &it.resource_name)
        })
    }
}

pub fn is_in_progress(world: &World<'_>) -> bool {
    let resize = &world.memory.resize;
    let lags = |spec: &Spec| {
        let newest = world.observed.container(&spec.name);
        newest.is_some_and(|it| resize.outdated(spec, &it.id).is_some() || resize.restarting.contains(&it.id))
    };
    resize.is_due || facts::all_containers(world.pod).any(lags)
}

pub fn resources_of(pod: &Pod, container: &str) -> ResourceRequirements {
    facts::find_container(pod, container).and_then(|spec| spec.resources.clone()).unwrap_or_default()
}

/// Replaces the resources of the containers for which `of` has some. Returns the same `Arc` if none differ.
pub fn with_resources(pod: &Arc<Pod>, of: impl Fn(&Spec) -> Option<ResourceRequirements>) -> Arc<Pod> {
    let other = |spec: &Spec| of(spec).filter(|new| *new != spec.resources.clone().unwrap_or_default());
    let mut pod = pod.clone();
    if facts::all_containers(&pod).any(|spec| other(spec).is_some()) {
        let spec = Arc::make_mut(&mut pod).spec.get_or_insert_default();
        for container in spec.init_containers.iter_mut().flatten().chain(&mut spec.containers) {
            container.resources = other(container).or(container.resources.take());
        }
    }
    pod
}

/// The pod with the resources that its status reports.
pub fn as_told(pod: &Arc<Pod>) -> Arc<Pod> {
    with_resources(pod, |spec| {
        facts::told_statuses(pod).find(|told| told.name == spec.name)?.resources.clone()
    })
}

/// The pod with the higher of each container's two limits. Its cgroup must hold both while they change.
pub fn widest(allocated: &Arc<Pod>, observed: &Observed, resize: &Resize) -> Arc<Pod> {
    with_resources(allocated, |spec| {
        let old = resize.outdated(spec, &observed.container(&spec.name)?.id)?;
        let new = spec.resources.as_ref()?;
        let higher = ["cpu", "memory"].into_iter().filter_map(|name| {
            let is_lowered =
                facts::limit(Some(new), name)?.milli_value() < facts::limit(Some(old), name)?.milli_value();
            Some((name.to_owned(), (if is_lowered { old } else { new }).limits.as_ref()?.get(name)?.clone()))
        });
        Some(ResourceRequirements { limits: Some(higher.collect()), ..new.clone() })
    })
}
