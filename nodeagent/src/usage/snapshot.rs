//! The usage of a node at one moment, and the part of it that the runtime knows.

use std::collections::BTreeMap;

use balsa_wire::cri as api;
use procfs::net::DeviceStatus;

use super::cgroup::{Counters, Figure};
use super::stats;
use crate::host::space::Space;
use crate::pod::label;
use crate::runtime::{Result, Runtime};
use crate::volume::usage::VolumeUsage;

#[derive(Default)]
pub struct Snapshot {
    pub node: Unit,
    /// The cgroup above all pods.
    pub all_pods: Unit,
    /// By uid.
    pub pods: BTreeMap<String, PodUsage>,
    pub image_fs: Option<Space>,
    /// Holds the writable layers, if `image_fs` does not.
    pub container_fs: Option<Space>,
    /// The devices of the node's and of the writable layers' file system, as `major:minor`.
    pub node_device: String,
    pub layer_device: String,
    /// Paths below `/dev`, by `major:minor`.
    pub device_names: BTreeMap<String, String>,
}

#[derive(Default)]
pub struct PodUsage {
    pub namespace: String,
    pub name: String,
    pub whole: Unit,
    /// It has the pod's network.
    pub sandbox: Unit,
    /// By name.
    pub containers: BTreeMap<String, Unit>,
    pub volumes: Vec<VolumeUsage>,
    /// The pod's `/etc/hosts` and termination messages.
    pub own_files: Vec<Space>,
}

/// A node, pod, sandbox or container.
#[derive(Default)]
pub struct Unit {
    /// The runtime's id.
    pub id: String,
    pub cgroup: String,
    pub image: String,
    pub started_nanos: i64,
    pub counters: Counters,
    pub interfaces: BTreeMap<String, DeviceStatus>,
    /// The node's file system, or a container's writable layer.
    pub disk: Option<Space>,
    pub logs: Option<Space>,
}

impl Snapshot {
    /// Only the runtime has figures of containers in a virtual machine, or on a host without cgroups.
    pub async fn of_runtime(runtime: &dyn Runtime) -> Result<Self> {
        let (sandboxes, containers, stats) = futures::try_join!(
            runtime.list_sandboxes(None),
            runtime.list_containers(None),
            runtime.container_stats()
        )?;
        let mut snapshot = Self::default();
        snapshot.read_machine();
        for sandbox in sandboxes.into_iter().filter(|it| it.state() == api::PodSandboxState::SandboxReady) {
            let api::PodSandboxMetadata { name, namespace, uid, .. } = sandbox.metadata.unwrap_or_default();
            let mut pod = PodUsage { name, namespace, ..PodUsage::default() };
            let own = containers.iter().filter(|it| it.pod_sandbox_id == sandbox.id);
            for listed in own.filter(|it| it.state() == api::ContainerState::ContainerRunning) {
                let name = listed.labels.get(label::CONTAINER_NAME).cloned().unwrap_or_default();
                pod.containers.insert(name, container(listed, &stats));
            }
            for (figure, value) in pod.containers.values().flat_map(|it| &it.counters.figures) {
                *pod.whole.counters.figures.entry(*figure).or_default() += value;
            }
            pod.whole.started_nanos = sandbox.created_at;
            // CRI does not name the image of a sandbox, and dashboards select network series by `image!=""`.
            pod.sandbox = Unit {
                id: sandbox.id,
                image: "pause".to_owned(),
                started_nanos: sandbox.created_at,
                ..Unit::default()
            };
            snapshot.pods.insert(uid, pod);
        }
        Ok(snapshot)
    }

    /// These are the figures of `/metrics/resource`. The root of cgroup v2 has no memory counter.
    pub fn read_machine(&mut self) {
        self.node.started_nanos = procfs::boot_time_secs().unwrap_or_default().cast_signed() * 1_000_000_000;
        let (counters, memory) = (&mut self.node.counters, stats::memory());
        counters.set(Figure::Cpu, stats::busy().and_then(|busy| busy.as_nanos().try_into().ok()));
        counters.set(Figure::WorkingSet, memory.map(|(used, _)| used));
        counters.set(
            Figure::Memory,
            memory.map(|(used, _)| used + counters.get(Figure::InactiveFile).unwrap_or_default()),
        );
        counters.set(Figure::MemoryLimit, memory.map(|(used, available)| used + available));
    }
}

fn container(listed: &api::Container, all: &[api::ContainerStats]) -> Unit {
    let mut unit = Unit { id: listed.id.clone(), started_nanos: listed.created_at, ..Unit::default() };
    let Some(stats) = all.iter().find(|it| it.attributes.as_ref().is_some_and(|it| it.id == listed.id))
    else {
        return unit;
    };
    let (cpu, memory) = (stats.cpu.unwrap_or_default(), stats.memory.unwrap_or_default());
    for (figure, value) in [
        (Figure::Cpu, cpu.usage_core_nano_seconds),
        (Figure::NanoCores, cpu.usage_nano_cores),
        (Figure::Memory, memory.usage_bytes),
        (Figure::WorkingSet, memory.working_set_bytes),
        (Figure::Rss, memory.rss_bytes),
        (Figure::Faults, memory.page_faults),
        (Figure::MajorFaults, memory.major_page_faults),
    ] {
        unit.counters.set(figure, value.map(|it| it.value));
    }
    unit.disk = stats.writable_layer.as_ref().map(|layer| Space {
        used_bytes: layer.used_bytes.unwrap_or_default().value,
        inodes_used: layer.inodes_used.unwrap_or_default().value,
        ..Space::default()
    });
    unit
}
