//! Measures how much of a scarce resource a pod uses. It reads folders, so it blocks.

use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use balsa_proto::cri::ContainerStats;
use k8s_openapi::api::core::v1::Pod;

use super::signals::{Disk, Signal};
use crate::limits;
use crate::pod::facts;
use crate::pod::worker::Shared;
use crate::runtime::label;
use crate::volume::empty_dir;

pub struct Meter<'a> {
    pub shared: &'a Shared,
    pub stats: &'a [ContainerStats],
    pub image_fs: Option<&'a Path>,
}

impl Meter<'_> {
    pub fn used(&self, pod: &Pod, signal: Signal) -> u64 {
        let uid = facts::uid(pod);
        let containers = self.stats.iter().filter(|stats| {
            stats
                .attributes
                .as_ref()
                .and_then(|it| it.labels.get(label::POD_UID))
                .is_some_and(|own| own == uid)
        });
        let layers = containers.clone().filter_map(|stats| stats.writable_layer.as_ref());
        match signal {
            Signal::Memory => {
                containers.filter_map(|it| Some(it.memory.as_ref()?.working_set_bytes?.value)).sum()
            }
            Signal::Pids => self.shared.cgroups.processes(self.shared.cgroup_driver, uid),
            Signal::Bytes(disk) => {
                let in_layers = layers.filter_map(|layer| Some(layer.used_bytes?.value)).sum();
                self.on_disk(pod, disk, in_layers, |file| file.blocks() * 512)
            }
            Signal::Inodes(disk) => {
                let in_layers = layers.filter_map(|layer| Some(layer.inodes_used?.value)).sum();
                self.on_disk(pod, disk, in_layers, |_| 1)
            }
        }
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

fn device(path: &Path) -> Option<u64> {
    path.metadata().ok().map(|folder| folder.dev())
}

/// Follows no link and enters no other file system.
pub(crate) fn total(mut folders: Vec<PathBuf>, device: Option<u64>, weigh: fn(&Metadata) -> u64) -> u64 {
    let (mut total, mut left) = (0, limits::EVICTION_FILES);
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(folder).into_iter().flatten().take(left).flatten() {
            left -= 1;
            let Some(file) = entry.metadata().ok().filter(|file| Some(file.dev()) == device) else {
                continue;
            };
            total += weigh(&file);
            folders.extend(file.is_dir().then(|| entry.path()));
        }
    }
    total
}
