//! Adds the kernel's figures to a snapshot: cgroups, network interfaces and disks. Its functions block.

#![expect(clippy::disallowed_methods, reason = "its functions run on blocking threads")]

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use balsa_wire::cri::FilesystemUsage;
use k8s_openapi::api::core::v1::Pod;
use nix::sys::stat::{major, minor};
use procfs::FromRead;
use procfs::net::{DeviceStatus, InterfaceDeviceStatus};

use super::cgroup;
use super::snapshot::{PodUsage, Snapshot, Unit};
use crate::host::space::Space;
use crate::pod::facts::{self, Pods};
use crate::pod::resources;
use crate::worker::task::Shared;

/// Pods of other users of the runtime are dropped.
pub fn add(
    snapshot: &mut Snapshot,
    shared: &Shared,
    pods: &Pods,
    image_fs: &Path,
    container_fs: Option<&FilesystemUsage>,
) {
    read_group(&mut snapshot.node, shared, "/".to_owned());
    snapshot.read_machine();
    snapshot.node.interfaces = interfaces("thread-self");
    snapshot.node.disk = Space::of_file_system(&shared.paths.root_dir);
    snapshot.image_fs = Space::of_file_system(image_fs);
    let layers = container_fs.and_then(|it| Some(Path::new(&it.fs_id.as_ref()?.mountpoint)));
    let used_bytes = container_fs.and_then(|it| it.used_bytes).unwrap_or_default().value;
    snapshot.container_fs = layers.and_then(Space::of_file_system).map(|space| Space { used_bytes, ..space });
    (snapshot.node_device, snapshot.layer_device) =
        (device(&shared.paths.root_dir), device(layers.unwrap_or(image_fs)));
    let disks = procfs::diskstats().unwrap_or_default().into_iter();
    snapshot.device_names =
        disks.map(|it| (format!("{}:{}", it.major, it.minor), format!("/dev/{}", it.name))).collect();
    read_group(&mut snapshot.all_pods, shared, shared.cgroup_tree().path("/kubepods"));
    snapshot.all_pods.started_nanos = snapshot.node.started_nanos;
    let mut listed = std::mem::take(&mut snapshot.pods);
    for pod in pods.values() {
        let Some((uid, mut usage)) = listed.remove_entry(facts::uid(pod)) else { continue };
        read_groups(&mut usage, shared, pod);
        for (name, unit) in &mut usage.containers {
            unit.image = facts::find_container(pod, name).and_then(|it| it.image.clone()).unwrap_or_default();
            unit.disk = snapshot.container_fs.or(snapshot.image_fs).map(|whole| whole.used_by(unit.disk));
            unit.logs = Space::of_folder(&shared.paths.logs(pod).join(name));
            usage.own_files.extend(Space::of_folder(&shared.paths.termination_messages(&uid, name)));
        }
        usage.own_files.extend(Space::of_file(&shared.paths.etc_hosts(&uid)));
        snapshot.pods.insert(uid, usage);
    }
}

fn read_groups(usage: &mut PodUsage, shared: &Shared, pod: &Pod) {
    let parent = shared.cgroup_tree().path(&resources::cgroup_parent(pod));
    let listing = fs::read_dir(shared.cgroups.group("memory", &parent)).into_iter().flatten().flatten();
    let children: Vec<String> = listing.filter_map(|entry| entry.file_name().into_string().ok()).collect();
    let mut process = None;
    for unit in [&mut usage.sandbox].into_iter().chain(usage.containers.values_mut()) {
        // Each runtime and driver decorates the id in its own way. CRI-O has a second group for its monitor.
        let child = children.iter().find(|name| name.contains(&unit.id) && !name.contains("conmon"));
        let group = format!("{parent}/{}", child.unwrap_or(&unit.id));
        // crun moves the processes into a group below.
        let first = |group: &str| {
            cgroup::file(shared.cgroups, group, "cgroup.procs").lines().next().map(str::to_owned)
        };
        process = process.or_else(|| first(&group)).or_else(|| first(&format!("{group}/container")));
        read_group(unit, shared, group);
    }
    usage.sandbox.interfaces = process.as_deref().map(interfaces).unwrap_or_default();
    read_group(&mut usage.whole, shared, parent);
}

fn read_group(unit: &mut Unit, shared: &Shared, group: String) {
    unit.counters.read(shared.cgroups, &|name| cgroup::file(shared.cgroups, &group, name));
    unit.cgroup = group;
}

/// The host's ends of the pods' links are left out, because the pods report that traffic.
fn interfaces(process: &str) -> BTreeMap<String, DeviceStatus> {
    let all =
        InterfaceDeviceStatus::from_file(format!("/proc/{process}/net/dev")).into_iter().flat_map(|it| it.0);
    all.filter(|(name, _)| name != "lo" && !name.starts_with("veth")).collect()
}

fn device(path: &Path) -> String {
    path.metadata().map(|it| format!("{}:{}", major(it.dev()), minor(it.dev()))).unwrap_or_default()
}
