//! What a machine without power leaves in the kernel: the empty cgroups of its pods.

use std::path::Path;

use balsa_nodeagent::cgroup::Hierarchy;

use super::init::BALSA_DIR;

/// Removes the groups of the pods that have a folder below a machine's data.
pub fn remove_of_pods(data: &Path) {
    let Ok(pods) = std::fs::read_dir(data.join(BALSA_DIR).join("node/pods")) else { return };
    let cgroups = Hierarchy::detect();
    for pod in pods.flatten() {
        cgroups.try_remove_pod(&pod.file_name().to_string_lossy());
    }
}
