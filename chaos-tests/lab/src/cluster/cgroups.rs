//! Removes the empty cgroups that the pods of a powered-off machine leave in the kernel.

use std::path::{Path, PathBuf};

use super::init::BALSA_DIR;

const ROOT: &str = "/sys/fs/cgroup";
/// The cgroupfs driver's layout. The lab's machines have no systemd.
const CLASSES: [&str; 3] = ["kubepods", "kubepods/burstable", "kubepods/besteffort"];

/// Removes the groups of the pods that have a folder below a machine's data.
pub fn remove_of_pods(data: &Path) {
    let Ok(pods) = std::fs::read_dir(data.join(BALSA_DIR).join("node/pods")) else { return };
    for pod in pods.flatten() {
        let groups = CLASSES.map(|class| format!("{class}/pod{}", pod.file_name().display()));
        // cgroup v1 has a hierarchy for each controller; v2 has one at the root.
        for hierarchy in folders(Path::new(ROOT)).chain([ROOT.into()]) {
            groups.iter().for_each(|group| remove_tree(&hierarchy.join(group)));
        }
    }
}

/// The kernel refuses to remove a group that has a process.
fn remove_tree(group: &Path) {
    folders(group).for_each(|child| remove_tree(&child));
    std::fs::remove_dir(group).ok();
}

fn folders(parent: &Path) -> impl Iterator<Item = PathBuf> {
    std::fs::read_dir(parent)
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path())
        .filter(|path| path.is_dir())
}
