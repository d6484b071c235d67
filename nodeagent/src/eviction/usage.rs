//! Measures how much of a scarce resource a pod uses. It reads folders, so it blocks.

use std::collections::{BTreeMap, HashSet};
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use balsa_proto::cri::ContainerStats;
use balsa_proto::meta::Quantity;
use k8s_openapi::api::core::v1::Pod;

use super::signals::{Disk, Signal};
use crate::limits;
use crate::pod::worker::Shared;
use crate::pod::{facts, resources};
use crate::runtime::label;
use crate::volume::empty_dir;

pub struct Meter<'a> {
    pub shared: &'a Shared,
    pub stats: &'a [ContainerStats],
    pub image_fs: Option<&'a Path>,
}

/// A pod's bytes on disk, by name.
pub struct Storage {
    /// emptyDirs.
    pub volumes: BTreeMap<String, u64>,
    /// Logs and writable layers.
    pub containers: BTreeMap<String, u64>,
}

impl Meter<'_> {
    pub fn used(&self, pod: &Pod, signal: Signal) -> u64 {
        let tree = self.shared.cgroup_tree();
        let layers = self.stats_of(pod, None).filter_map(|stats| stats.writable_layer.as_ref());
        match signal {
            // The pod's group also counts the files in memory that an ended container has left.
            Signal::Memory | Signal::AllocatableMemory => {
                tree.working_set(&resources::cgroup_parent(pod)).unwrap_or_else(|| self.memory(pod, None))
            }
            Signal::Pids => tree.processes(facts::uid(pod)),
            Signal::Bytes(disk) => {
                let in_layers = layers.filter_map(|layer| Some(layer.used_bytes?.value)).sum();
                self.on_disk(pod, disk, in_layers, bytes)
            }
            Signal::Inodes(disk) => {
                let in_layers = layers.filter_map(|layer| Some(layer.inodes_used?.value)).sum();
                self.on_disk(pod, disk, in_layers, |_| 1)
            }
        }
    }

    pub fn storage(&self, pod: &Pod) -> Storage {
        let folder = self.shared.paths.volumes(facts::uid(pod)).join(empty_dir::KIND);
        let volumes = facts::spec(pod).volumes.iter().flatten().filter(|volume| volume.empty_dir.is_some());
        Storage {
            volumes: volumes
                .map(|it| (it.name.clone(), total(vec![folder.join(&it.name)], device(&folder), bytes)))
                .collect(),
            containers: facts::all_containers(pod)
                .map(|it| (it.name.clone(), self.written(pod, &it.name)))
                .collect(),
        }
    }

    /// Stock's sentence for each container that uses more than it requested.
    pub fn excess(&self, pod: &Pod, signal: Signal) -> String {
        let sentences = facts::all_containers(pod).filter_map(|container| {
            let (name, resource) = (&container.name, signal.resource());
            let used = match signal {
                Signal::Memory | Signal::AllocatableMemory => self.memory(pod, Some(name)),
                Signal::Bytes(_) => self.written(pod, name),
                Signal::Inodes(_) | Signal::Pids => return None,
            };
            let used = Quantity::from_bytes(used.cast_signed());
            let request = facts::request(container.resources.as_ref(), resource).unwrap_or(Quantity::ZERO);
            let amounts = format!("was using {used}, request is {request}");
            (used > request)
                .then(|| format!("Container {name} {amounts}, has larger consumption of {resource}. "))
        });
        sentences.collect()
    }

    fn stats_of(&self, pod: &Pod, container: Option<&str>) -> impl Iterator<Item = &ContainerStats> {
        self.stats.iter().filter(move |stats| {
            let label = |name| Some(stats.attributes.as_ref()?.labels.get(name)?.as_str());
            label(label::POD_UID) == Some(facts::uid(pod))
                && (container.is_none() || label(label::CONTAINER_NAME) == container)
        })
    }

    fn memory(&self, pod: &Pod, container: Option<&str>) -> u64 {
        self.stats_of(pod, container)
            .filter_map(|it| Some(it.memory.as_ref()?.working_set_bytes?.value))
            .sum()
    }

    fn written(&self, pod: &Pod, container: &str) -> u64 {
        let layers = self
            .stats_of(pod, Some(container))
            .filter_map(|it| Some(it.writable_layer.as_ref()?.used_bytes?.value));
        let logs = self.shared.paths.logs(pod);
        layers.sum::<u64>() + total(vec![logs.join(container)], device(&logs), bytes)
    }

    /// Logs, emptyDirs and writable layers count if they lie on the file system that is short.
    fn on_disk(&self, pod: &Pod, disk: Disk, in_layers: u64, weigh: fn(&Metadata) -> u64) -> u64 {
        let paths = &self.shared.paths;
        let of_images = device(self.image_fs.unwrap_or(&paths.root_dir));
        let short = if disk == Disk::Image { of_images } else { device(&paths.root_dir) };
        let folders = vec![paths.logs(pod), paths.volumes(facts::uid(pod)).join(empty_dir::KIND)];
        total(folders, short, weigh) + if short == of_images { in_layers } else { 0 }
    }
}

fn bytes(file: &Metadata) -> u64 {
    file.blocks() * 512
}

fn device(path: &Path) -> Option<u64> {
    path.metadata().ok().map(|folder| folder.dev())
}

/// Follows no link and enters no other file system.
pub(crate) fn total(mut folders: Vec<PathBuf>, device: Option<u64>, weigh: fn(&Metadata) -> u64) -> u64 {
    let (mut total, mut left) = (0, limits::EVICTION_FILES);
    let mut linked = HashSet::new();
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(folder).into_iter().flatten().take(left).flatten() {
            left -= 1;
            let Some(file) = entry.metadata().ok().filter(|file| Some(file.dev()) == device) else {
                continue;
            };
            // A file with several names takes its space once.
            if file.is_dir() || file.nlink() == 1 || linked.insert(file.ino()) {
                total += weigh(&file);
            }
            folders.extend(file.is_dir().then(|| entry.path()));
        }
    }
    total
}
