//! Manages the kubepods cgroup tree on cgroup v1 and v2.
//!
//! `/kubepods/pod<uid>` (Guaranteed), `/kubepods/burstable/pod<uid>`, `/kubepods/besteffort/pod<uid>`. The runtime makes
//! the containers' own groups below a pod's; here the pod's group gets the sum of its containers, so that one pod
//! cannot take from its neighbours. Where cgroups cannot be written, nothing is done and containers go without.

pub(crate) mod controllers;
pub(crate) mod cpu_period;
mod driver;
mod limit;
pub(crate) mod memory_qos;
pub(crate) mod root;
pub(crate) mod settings;
pub(crate) mod swap;
mod systemd;
mod tree;

use std::io;
use std::path::{Path, PathBuf};

use nix::sys::statfs::{CGROUP2_SUPER_MAGIC, statfs};

pub use self::driver::Driver;
pub(crate) use self::limit::{Limit, fixed_limits};
pub use self::settings::Settings;
pub(crate) use self::tree::Tree;
pub use crate::pod::resources::{CPU_PERIOD_MICROS, PodLimits};

const ROOT: &str = "/sys/fs/cgroup";
pub(crate) const KUBEPODS: &str = "/kubepods";
pub(crate) const BURSTABLE: &str = "/kubepods/burstable";
pub(crate) const BEST_EFFORT: &str = "/kubepods/besteffort";
/// Where pods are, by their class of service; the innermost first.
const CLASSES: [&str; 3] = [BURSTABLE, BEST_EFFORT, KUBEPODS];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Hierarchy {
    V1,
    V2,
    /// Not mounted, or read-only.
    Absent,
}

impl Hierarchy {
    #[expect(clippy::disallowed_methods, reason = "it uses files of the kernel, which are in memory")]
    pub fn detect() -> Self {
        let root = Path::new(ROOT);
        let is_v2 = statfs(root).is_ok_and(|fs| fs.filesystem_type() == CGROUP2_SUPER_MAGIC);
        let found = match is_v2 {
            true => Self::V2,
            false if root.join("cpu").is_dir() && root.join("memory").is_dir() => Self::V1,
            false => return Self::Absent,
        };
        let probe = found.controller_root("memory").join("cgroup.procs");
        match nix::unistd::access(&probe, nix::unistd::AccessFlags::W_OK) {
            Ok(()) => found,
            Err(_) => Self::Absent,
        }
    }

    pub fn is_writable(self) -> bool {
        self != Self::Absent
    }

    fn controller_root(self, controller: &str) -> PathBuf {
        match self {
            Self::V1 => Path::new(ROOT).join(controller),
            Self::V2 | Self::Absent => PathBuf::from(ROOT),
        }
    }

    /// Makes the pod's group and its parents, and sets its limits. `parent` is a path such as `/kubepods/pod1`.
    pub fn ensure_pod(self, parent: &str, limits: &PodLimits) -> io::Result<()> {
        self.write(parent, &limits.to_list())
    }

    #[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
    fn write(self, path: &str, limits: &[Limit]) -> io::Result<()> {
        match self {
            Self::Absent => return Ok(()),
            Self::V2 if !limits.is_empty() => make_v2_groups(path)?,
            Self::V1 | Self::V2 => {}
        }
        for limit in limits {
            let (folder, (name, value)) = (self.group(limit.controller(), path), limit.file(self));
            if self.controller_root(limit.controller()).is_dir() {
                std::fs::create_dir_all(&folder)?;
            }
            let file = folder.join(&name);
            if !limit.is_optional() || file.exists() {
                std::fs::write(file, &value).map_err(|error| {
                    io::Error::new(error.kind(), format!("write {value} to {name}: {error}"))
                })?;
            }
        }
        Ok(())
    }

    pub(crate) fn group(self, controller: &str, parent: &str) -> PathBuf {
        self.controller_root(controller).join(parent.trim_start_matches('/'))
    }

    /// Removes the group of a pod on a node without `cgroupRoot`, and waits a moment for its last processes.
    pub async fn remove_pod(self, uid: &str) {
        Tree::at_top(self, Driver::Cgroupfs).remove_pod(uid).await;
    }

    /// False: a process keeps it.
    pub fn try_remove_pod(self, uid: &str) -> bool {
        Tree::at_top(self, Driver::Cgroupfs).try_remove_pod(uid)
    }

    /// Removes the groups above the pods', if there is no pod of anybody in them.
    pub fn remove_classes(self) {
        let tree = Tree::at_top(self, Driver::Cgroupfs);
        if tree.is_empty() {
            tree.remove_empty(&CLASSES);
        }
    }

    /// The runtime makes groups in controllers that we write nothing into, too.
    #[expect(clippy::disallowed_methods, reason = "it uses files of the kernel, which are in memory")]
    fn every_root(self) -> Vec<PathBuf> {
        match self {
            Self::Absent => Vec::new(),
            Self::V2 => vec![PathBuf::from(ROOT)],
            Self::V1 => {
                let listing = std::fs::read_dir(ROOT).into_iter().flatten().flatten();
                listing.map(|entry| entry.path()).collect()
            }
        }
    }
}

/// Each level hands its controllers down to the next.
#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
fn make_v2_groups(parent: &str) -> io::Result<()> {
    let mut path = PathBuf::from(ROOT);
    for part in parent.split('/').filter(|part| !part.is_empty()) {
        controllers::enable(&path)?;
        path.push(part);
        std::fs::create_dir_all(&path)?;
    }
    Ok(())
}

/// The mapping that runc and the stock kubelet use: shares 2..262144 to weight 1..10000.
fn weight_of_shares(shares: u64) -> u64 {
    1 + (shares.clamp(2, 262_144) - 2) * 9999 / 262_142
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn weights_span_the_range_of_shares() {
        assert_eq!([2, 1024, 262_144].map(weight_of_shares), [1, 39, 10_000]);
    }
}
