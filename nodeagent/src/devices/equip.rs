//! Puts a container's assignments into its CRI configuration.

use std::path::Path;

use balsa_wire::cri;
use k8s_openapi::api::core::v1::{Container, Pod};

use super::Devices;
use super::wire::v1beta1::Edits;
use crate::placement::{CpuSet, Seat};
use crate::plugins::stock_path;
use crate::pod::facts;

const NO_QUOTA: i64 = -1;

impl Devices {
    /// Runs before each start of a container. After an error the container waits.
    pub(crate) async fn equip(
        &self,
        pod: &Pod,
        container: &Container,
        config: &mut cri::ContainerConfig,
    ) -> Result<(), String> {
        // The pod may be older than its plugin or a policy, or an agent may have died before the record was whole.
        self.assign(pod).await.map_err(|refusal| refusal.message)?;
        let record = self.records.get(facts::uid(pod));
        if let Some(seat) = record.seat(&container.name) {
            self.pre_start(seat).await?;
        }
        for edits in record.edits.get(&container.name).into_iter().flatten() {
            apply(edits.clone(), &self.paths.root_dir, config);
        }
        for device in record.claims.iter().flat_map(|claim| claim.devices_of(pod, container)) {
            device.cdi_device_ids.iter().for_each(|name| add_cdi(name.clone(), config));
        }
        self.place(
            pod,
            &container.name,
            config.linux.get_or_insert_default().resources.get_or_insert_default(),
        );
        match config.cdi_devices.first() {
            Some(cri::CdiDevice { name })
                if !self.runtime.has_cdi().await.map_err(|error| error.to_string())? =>
            {
                Err(format!(
                    "the container runtime would leave out the CDI device {name}: use containerd 2, containerd 1.7 with enable_cdi, or CRI-O"
                ))
            }
            _ => Ok(()),
        }
    }

    /// Sets the container's CPUs and memory nodes.
    fn place(&self, pod: &Pod, container: &str, resources: &mut cri::LinuxContainerResources) {
        let record = self.records.get(facts::uid(pod));
        if let Some(shared) = self.shared_pool() {
            let own = record.seat(container).and_then(Seat::own_cpus);
            resources.cpuset_cpus = own.unwrap_or(&shared).to_string();
            self.lift_quota(pod, container, resources);
        }
        if let Some(seat) = record.seat(container).filter(|_| self.placement.memory.is_some()) {
            resources.cpuset_mems = CpuSet(seat.memory_nodes.ids().collect()).to_string();
        }
    }

    /// A quota could only throttle a container that has its CPUs for itself.
    pub(crate) fn lift_quota(
        &self,
        pod: &Pod,
        container: &str,
        resources: &mut cri::LinuxContainerResources,
    ) {
        let record = self.records.get(facts::uid(pod));
        if self.placement.cpus.is_some() && record.seat(container).and_then(Seat::own_cpus).is_some() {
            resources.cpu_quota = NO_QUOTA;
        }
    }

    pub(crate) fn has_own_cpus(&self, pod: &Pod) -> bool {
        self.placement.cpus.is_some()
            && self.records.get(facts::uid(pod)).seats.iter().any(|seat| seat.own_cpus().is_some())
    }

    /// After a reboot a device may be unusable until its plugin is back.
    async fn pre_start(&self, seat: &Seat) -> Result<(), String> {
        for (name, ids) in &seat.devices {
            self.inventory.settled(name).await;
            let resources = self.inventory.snapshot();
            let (resource, plugin) = resources.served(name)?;
            if let Some(id) = ids.iter().find(|id| !resource.devices.contains_key(*id)) {
                return Err(format!(
                    "the plugin of {name} no longer lists device {id}: replace the pod to get another"
                ));
            }
            plugin.pre_start(ids).await?;
        }
        Ok(())
    }
}

/// In a conflict the pod's own setting wins, and then that of the first plugin.
fn apply(edits: Edits, root_dir: &Path, config: &mut cri::ContainerConfig) {
    for (key, value) in edits.envs {
        if config.envs.iter().all(|own| own.key != key) {
            config.envs.push(cri::KeyValue { key, value: value.into_bytes().into() });
        }
    }
    for (key, value) in edits.annotations {
        config.annotations.entry(key).or_insert(value);
    }
    for mount in edits.mounts {
        if config.mounts.iter().all(|own| own.container_path != mount.container_path) {
            let host_path = stock_path::resolve(root_dir, Path::new(&mount.host_path)).display().to_string();
            config.mounts.push(cri::Mount {
                container_path: mount.container_path,
                host_path,
                readonly: mount.read_only,
                ..Default::default()
            });
        }
    }
    for node in edits.devices {
        if config.devices.iter().all(|own| own.container_path != node.container_path) {
            config.devices.push(cri::Device {
                container_path: node.container_path,
                host_path: node.host_path,
                permissions: node.permissions,
            });
        }
    }
    edits.cdi_devices.into_iter().for_each(|device| add_cdi(device.name, config));
}

fn add_cdi(name: String, config: &mut cri::ContainerConfig) {
    if config.cdi_devices.iter().all(|other| other.name != name) {
        config.cdi_devices.push(cri::CdiDevice { name });
    }
}
