//! In-place resize of containers (KEP-1287) and of pod-level resources (KEP-5419). Pure; `resizing` acts on it.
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
use super::plan::{World, has_changed};
use super::refusal::Refusal;
use super::resources::effective;

pub const PENDING: &str = "PodResizePending";
pub const IN_PROGRESS: &str = "PodResizeInProgress";

#[derive(Debug, Clone, Default)]
pub struct Resize {
    /// Why the asked resources are not allocated.
    pub pending: Option<Refusal>,
    /// By the id of a running container.
    pub in_force: BTreeMap<String, ResourceRequirements>,
    /// Ids of containers that were stopped for a resize or a new image. They start again whatever their exit code.
    pub restarting: BTreeSet<String>,
    /// The pod's cgroup or a container must be updated.
    pub is_due: bool,
    /// The allocated pod-level resources.
    pod_level: ResourceRequirements,
    /// Their value before a resize that is in progress.
    old_pod_level: Option<ResourceRequirements>,
    /// The pod-level resources whose limits a running container has inherited, by its id.
    inherited: BTreeMap<String, ResourceRequirements>,
}

impl Resize {
    /// Must run before each new allocation: a container that is seen for the first time was made from `allocated`.
    pub fn note(&mut self, allocated: &Pod, observed: &Observed) {
        self.pod_level = pod_level(allocated);
        for (id, old) in self.in_force.extract_if(.., |id, _| observed.alive().all(|alive| alive.id != *id)) {
            let ended = observed.containers.iter().find(|container| container.id == id);
            self.is_due |= ended.is_some_and(|ended| resources_of(allocated, &ended.name) != old);
            self.is_due |= self.inherited.remove(&id).is_some() && self.old_pod_level.is_some();
        }
        self.restarting.retain(|id| observed.containers.iter().any(|container| container.id == *id));
        for container in observed.alive() {
            self.inherited.entry(container.id.clone()).or_insert_with(|| self.pod_level.clone());
            self.in_force
                .entry(container.id.clone())
                .or_insert_with(|| resources_of(allocated, &container.name));
        }
    }

    pub(crate) fn begin(&mut self, allocated: &Pod) {
        let old = std::mem::replace(&mut self.pod_level, pod_level(allocated));
        self.old_pod_level.get_or_insert(old);
        self.is_due = true;
    }

    pub(crate) fn updated(&mut self, spec: &Spec, id: &str) {
        self.in_force.insert(id.to_owned(), spec.resources.clone().unwrap_or_default());
        self.inherited.insert(id.to_owned(), self.pod_level.clone());
    }

    /// Ends a round of updates. Returns whether that has completed a resize; a container may still have to stop for it.
    pub(crate) fn settle(&mut self, allocated: &Pod, observed: &Observed) -> bool {
        self.is_due = false;
        self.lagging(allocated, observed).is_empty() && self.old_pod_level.take().is_some()
    }

    /// `status.resources` of a pod with pod-level resources.
    pub(super) fn pod_level_in_force(&self, allocated: &Pod) -> Option<ResourceRequirements> {
        let new = facts::spec(allocated).resources.as_ref()?;
        Some(self.old_pod_level.as_ref().unwrap_or(new).clone())
    }

    /// The container's own resources in force, if they or its inherited limits are not the allocated ones.
    pub fn outdated(&self, spec: &Spec, id: &str) -> Option<&ResourceRequirements> {
        let (old, new) = self.change(spec, id)?;
        self.in_force.get(id).filter(|own| old != new || **own != spec.resources.clone().unwrap_or_default())
    }

    /// The effective resources in force, and the allocated ones.
    fn change(&self, spec: &Spec, id: &str) -> Option<(ResourceRequirements, ResourceRequirements)> {
        let old = effective(Some(self.in_force.get(id)?), self.inherited.get(id));
        Some((old, effective(spec.resources.as_ref(), Some(&self.pod_level))))
    }

    /// The effective resources in force of each outdated container.
    fn lagging(&self, allocated: &Pod, observed: &Observed) -> Vec<ResourceRequirements> {
        let changes = facts::all_containers(allocated)
            .filter_map(|spec| self.change(spec, &observed.container(&spec.name)?.id));
        changes.filter_map(|(old, new)| (old != new).then_some(old)).collect()
    }

    pub fn needs_restart(&self, spec: &Spec, id: &str) -> bool {
        let Some((old, new)) = self.change(spec, id) else { return false };
        let amounts = |of, name| {
            [facts::request(of, name), facts::limit(of, name)].map(|it| it.map(|it| it.milli_value()))
        };
        let mut policies =
            spec.resize_policy.iter().flatten().filter(|it| it.restart_policy == "RestartContainer");
        policies.any(|it| amounts(Some(&old), &it.resource_name) != amounts(Some(&new), &it.resource_name))
    }
}

pub fn is_in_progress(world: &World<'_>) -> bool {
    let resize = &world.memory.resize;
    let lags = |spec: &Spec| {
        let newest = world.observed.container(&spec.name);
        newest.is_some_and(|it| {
            resize.outdated(spec, &it.id).is_some()
                || resize.restarting.contains(&it.id) && !has_changed(spec, it)
        })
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

fn pod_level(pod: &Pod) -> ResourceRequirements {
    facts::spec(pod).resources.clone().unwrap_or_default()
}

/// Returns the same `Arc` if the pod has these pod-level resources.
fn with_pod_level(mut pod: Arc<Pod>, resources: ResourceRequirements) -> Arc<Pod> {
    if pod_level(&pod) != resources {
        Arc::make_mut(&mut pod).spec.get_or_insert_default().resources = Some(resources);
    }
    pod
}

/// The asked pod with the resources of the allocated one.
pub(crate) fn sized_like(asked: &Arc<Pod>, allocated: &Pod) -> Arc<Pod> {
    with_pod_level(
        with_resources(asked, |spec| Some(resources_of(allocated, &spec.name))),
        pod_level(allocated),
    )
}

/// The pod with the resources that its status reports.
pub fn as_told(pod: &Arc<Pod>) -> Arc<Pod> {
    let sized = with_resources(pod, |spec| {
        facts::told_statuses(pod).find(|told| told.name == spec.name)?.resources.clone()
    });
    let told = facts::spec(pod)
        .resources
        .as_ref()
        .and(pod.status.as_ref())
        .and_then(|status| status.resources.clone());
    with_pod_level(sized, told.unwrap_or_else(|| pod_level(pod)))
}

/// The pod with the higher of the old and the new limits. Its cgroup must hold both while they change.
pub fn widest(allocated: &Arc<Pod>, observed: &Observed, resize: &Resize) -> Arc<Pod> {
    let sized = with_resources(allocated, |spec| {
        Some(wider(spec.resources.clone()?, resize.outdated(spec, &observed.container(&spec.name)?.id)?))
    });
    with_pod_level(sized, resize.lagging(allocated, observed).iter().fold(pod_level(allocated), wider))
}

fn wider(mut new: ResourceRequirements, old: &ResourceRequirements) -> ResourceRequirements {
    let higher = new.limits.iter().flatten().filter_map(|(name, limit)| {
        let is_lowered = facts::limit(Some(&new), name)? < facts::limit(Some(old), name)?;
        Some((name.clone(), if is_lowered { old.limits.as_ref()?.get(name)? } else { limit }.clone()))
    });
    new.limits = Some(higher.collect());
    new
}
