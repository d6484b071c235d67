//! Measures how much of a scarce resource a pod uses. It reads folders, so it blocks.

#![expect(clippy::disallowed_methods, reason = "its functions run on blocking threads")]

use std::collections::BTreeMap;
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use balsa_machinery::Quantity;
use balsa_wire::cri::ContainerStats;
use k8s_openapi::api::core::v1::Pod;

use crate::host::signals::{Disk, Signal};
use crate::host::walk::charged;
use crate::pod::{facts, label, resources};
use crate::volume::empty_dir;
use crate::worker::task::Shared;

pub struct Meter<'a> {
    pub shared: &'a Shared,
    pub stats: &'a [ContainerStats],
    pub image_fs: Option<&'a Path>,
}

/// A pod's bytes on disk, by name.
pub struct Storage {
    /// emptyDirs.
    pub volumes: BTreeMap<String, u64>,
    /// Logs, termination messages and writable layers.
    pub containers: BTreeMap<String, u64>,
    /// The `/etc/hosts` that the containers share.
    pub hosts: u64,
}

impl Meter<'_> {
    pub fn used(&self, pod: &Pod, signal: Signal) -> u64 {
        let tree = self.shared.cgroup_tree();
        let layers = |disk| {
            let all = self.stats_of(pod, None).filter_map(|stats| stats.writable_layer.as_ref());
            all.filter(move |layer| {
                let named = layer.fs_id.as_ref().and_then(|id| device(Path::new(&id.mountpoint)));
                named.or_else(|| self.device(Disk::Image)) == self.device(disk)
            })
        };
        match signal {
            // The pod's group also counts the files in memory that an ended container has left.
            Signal::Memory | Signal::AllocatableMemory => {
                tree.working_set(&resources::cgroup_parent(pod)).unwrap_or_else(|| self.memory(pod, None))
            }
            Signal::Pids => tree.processes(facts::uid(pod)),
            Signal::Bytes(disk) => {
                let in_layers: u64 = layers(disk).filter_map(|layer| Some(layer.used_bytes?.value)).sum();
                in_layers + self.on_disk(pod, disk, bytes)
            }
            Signal::Inodes(disk) => {
                let in_layers: u64 = layers(disk).filter_map(|layer| Some(layer.inodes_used?.value)).sum();
                in_layers + self.on_disk(pod, disk, |_| 1)
            }
        }
    }

    pub fn storage(&self, pod: &Pod) -> Storage {
        let folder = self.shared.paths.volumes(facts::uid(pod)).join(empty_dir::KIND);
        let volumes = facts::spec(pod).volumes.iter().flatten().filter(|volume| volume.empty_dir.is_some());
        let ephemeral: Vec<_> = facts::ephemeral_containers(pod).collect();
        Storage {
            volumes: volumes
                .map(|it| (it.name.clone(), charged(vec![folder.join(&it.name)], device(&folder), bytes)))
                .collect(),
            containers: facts::all_containers(pod)
                .chain(&ephemeral)
                .map(|it| (it.name.clone(), self.written(pod, &it.name)))
                .collect(),
            hosts: self.hosts(pod).map_or(0, |file| bytes(&file)),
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
        let messages = self.shared.paths.termination_messages(facts::uid(pod), container);
        layers.sum::<u64>()
            + charged(vec![logs.join(container)], device(&logs), bytes)
            + charged(vec![messages], device(&self.shared.paths.root_dir), bytes)
    }

    fn hosts(&self, pod: &Pod) -> Option<Metadata> {
        self.shared.paths.etc_hosts(facts::uid(pod)).symlink_metadata().ok()
    }

    /// The files that a pod can write count if they lie on the file system that is short.
    fn on_disk(&self, pod: &Pod, disk: Disk, weigh: fn(&Metadata) -> u64) -> u64 {
        let paths = &self.shared.paths;
        let short = self.device(disk);
        let uid = facts::uid(pod);
        let mut folders = vec![paths.logs(pod), paths.volumes(uid).join(empty_dir::KIND)];
        let ephemeral: Vec<_> = facts::ephemeral_containers(pod).collect();
        let containers = facts::all_containers(pod).chain(&ephemeral);
        folders.extend(containers.map(|it| paths.termination_messages(uid, &it.name)));
        let hosts = self.hosts(pod).filter(|file| Some(file.dev()) == short).map_or(0, |file| weigh(&file));
        charged(folders, short, weigh) + hosts
    }

    pub fn device(&self, disk: Disk) -> Option<u64> {
        device(self.image_fs.filter(|_| disk == Disk::Image).unwrap_or(&self.shared.paths.root_dir))
    }
}

fn bytes(file: &Metadata) -> u64 {
    file.blocks() * 512
}

fn device(path: &Path) -> Option<u64> {
    path.metadata().ok().map(|folder| folder.dev())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use serde_json::json;

    use super::*;
    use crate::limits;
    use crate::resources::test_node::TestNode;

    #[tokio::test]
    async fn every_file_that_a_container_can_write_is_counted() {
        let node = TestNode::new();
        let pod = node.run("web", json!({})).await;
        let (meter, paths) = (Meter { shared: &node.shared, stats: &[], image_fs: None }, &node.shared.paths);
        // Random, so that a file system cannot compress it.
        let mebibyte: Vec<u8> = (0..1 << 20).map(|_| rand::random()).collect();
        for file in [paths.etc_hosts("web"), paths.termination_message("web", "web", 0)] {
            fs::write(&file, &mebibyte).unwrap();
            fs::File::open(file).unwrap().sync_all().unwrap();
        }
        let used = meter.storage(&pod);
        assert_eq!((used.hosts >> 20, used.containers["web"] >> 20), (1, 1));
        assert_eq!(meter.used(&pod, Signal::Bytes(Disk::Node)) >> 20, 2);
    }

    #[tokio::test]
    async fn a_writable_layer_counts_on_the_file_system_that_holds_it() {
        let node = TestNode::new();
        let pod = node.run("web", json!({})).await;
        let mut stats = [ContainerStats::default()];
        stats[0].attributes.get_or_insert_default().labels.insert(label::POD_UID.into(), "web".into());
        for (mountpoint, expected) in [(node.shared.paths.root_dir.to_str().unwrap(), [1, 0]), ("", [0, 1])] {
            let layer = stats[0].writable_layer.get_or_insert_default();
            layer.used_bytes.get_or_insert_default().value = 1 << 30;
            layer.fs_id.get_or_insert_default().mountpoint = mountpoint.into();
            let meter = Meter { shared: &node.shared, stats: &stats, image_fs: Some("/proc".as_ref()) };
            assert_eq!(
                [Disk::Node, Disk::Image].map(|disk| meter.used(&pod, Signal::Bytes(disk)) >> 30),
                expected
            );
        }
    }

    #[test]
    fn long_paths_and_deep_folders_hide_nothing() {
        let root = tempfile::tempdir().unwrap();
        let (tree, outer) = (root.path().join("tree"), root.path().join("outer"));
        fs::create_dir(&tree).unwrap();
        let count = || charged(vec![tree.clone()], device(&tree), |_| 1);
        let nest = || {
            fs::create_dir(&outer).unwrap();
            fs::rename(&tree, outer.join("n".repeat(200))).unwrap();
            fs::rename(&outer, &tree).unwrap();
        };
        (0..limits::EVICTION_DEPTH).for_each(|_| nest());
        assert_eq!(count(), limits::EVICTION_DEPTH as u64);
        nest();
        assert!(count() > 1 << 40);
    }
}
