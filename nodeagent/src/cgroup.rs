//! The kubepods cgroup tree, in both of the kernel's hierarchies.
//!
//! `/kubepods/pod<uid>` (Guaranteed), `/kubepods/burstable/pod<uid>`, `/kubepods/besteffort/pod<uid>`. The runtime makes
//! the containers' own groups below a pod's; here the pod's group gets the sum of its containers, so that one pod
//! cannot take from its neighbours. Where cgroups cannot be written, nothing is done and containers go without.

mod driver;
mod systemd;

use std::io;
use std::path::{Path, PathBuf};

use nix::sys::statfs::{CGROUP2_SUPER_MAGIC, statfs};
use tracing::warn;

pub use self::driver::Driver;
use crate::limits;

const ROOT: &str = "/sys/fs/cgroup";
/// Where pods are, by their class of service; the innermost first.
const CLASSES: [&str; 3] = ["kubepods/burstable", "kubepods/besteffort", "kubepods"];
/// Controllers whose files are written here, in a v1 hierarchy.
const V1_CONTROLLERS: [&str; 3] = ["cpu", "memory", "pids"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Hierarchy {
    V1,
    V2,
    /// Not mounted, or read-only.
    Absent,
}

/// What a pod's group is held to. `None`: no limit.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PodLimits {
    pub cpu_shares: u64,
    pub cpu_quota_micros: Option<u64>,
    pub memory_bytes: Option<u64>,
}

/// What is written into one file of a group. In a v1 hierarchy each controller has a tree of its own.
#[derive(Debug, PartialEq, Eq)]
struct Setting {
    controller: &'static str,
    file: &'static str,
    value: String,
}

impl PodLimits {
    fn settings(&self, hierarchy: Hierarchy) -> Vec<Setting> {
        let cpu = |file, value: String| Setting { controller: "cpu", file, value };
        let memory = |file, bytes: u64| Setting { controller: "memory", file, value: bytes.to_string() };
        match hierarchy {
            Hierarchy::Absent => Vec::new(),
            Hierarchy::V1 => {
                let mut settings = vec![cpu("cpu.shares", self.cpu_shares.to_string())];
                if let Some(quota) = self.cpu_quota_micros {
                    settings.push(cpu("cpu.cfs_period_us", CPU_PERIOD_MICROS.to_string()));
                    settings.push(cpu("cpu.cfs_quota_us", quota.to_string()));
                }
                settings.extend(self.memory_bytes.map(|bytes| memory("memory.limit_in_bytes", bytes)));
                settings
            }
            Hierarchy::V2 => {
                let mut settings = vec![cpu("cpu.weight", weight_of_shares(self.cpu_shares).to_string())];
                let quota = self.cpu_quota_micros;
                settings.extend(quota.map(|quota| cpu("cpu.max", format!("{quota} {CPU_PERIOD_MICROS}"))));
                settings.extend(self.memory_bytes.map(|bytes| memory("memory.max", bytes)));
                settings
            }
        }
    }
}

/// CFS period, microseconds (stock).
pub const CPU_PERIOD_MICROS: u64 = 100_000;

impl Hierarchy {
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
        match self {
            Self::Absent => return Ok(()),
            Self::V1 => {
                for controller in V1_CONTROLLERS {
                    std::fs::create_dir_all(self.group(controller, parent))?;
                }
            }
            Self::V2 => make_v2_groups(parent)?,
        }
        for setting in limits.settings(self) {
            std::fs::write(self.group(setting.controller, parent).join(setting.file), setting.value)?;
        }
        Ok(())
    }

    pub(crate) fn group(self, controller: &str, parent: &str) -> PathBuf {
        self.controller_root(controller).join(parent.trim_start_matches('/'))
    }

    /// How many tasks the pod has in a group of this driver.
    pub(crate) fn processes(self, driver: Driver, uid: &str) -> u64 {
        let count = |group: &String| {
            let file = self.group("pids", &driver.path(group)).join("pids.current");
            std::fs::read_to_string(file).ok()?.trim().parse::<u64>().ok()
        };
        groups_of(uid).iter().filter_map(count).sum()
    }

    /// Removes the pod's group, of whichever class it was, in every controller that has it. The kernel lets go of a group some
    /// moments after its last process; one that still has processes after [`limits::CGROUP_TRIES`] stays.
    pub async fn remove_pod(self, uid: &str) {
        for group in groups_of(uid) {
            if self.group("memory", &systemd::path(&group)).exists()
                && let Err(error) = systemd::stop(&group).await
            {
                warn!(%error, uid, "the pod's slice was not stopped");
            }
        }
        for _ in 0..limits::CGROUP_TRIES {
            if self.try_remove_pod(uid) {
                return;
            }
            tokio::time::sleep(limits::CGROUP_PAUSE).await;
        }
        warn!(uid, "the pod's control group still has processes; it stays");
    }

    /// False: a process keeps it.
    pub fn try_remove_pod(self, uid: &str) -> bool {
        if uid.is_empty() || uid.contains('/') {
            return true;
        }
        let paths = groups_of(uid).map(|group| Driver::ALL.map(|driver| driver.path(&group))).concat();
        let of_pod = |root: PathBuf| paths.iter().map(move |path| root.join(path.trim_start_matches('/')));
        let groups: Vec<PathBuf> = self.every_root().into_iter().flat_map(of_pod).collect();
        groups.iter().for_each(|group| remove_tree(group));
        !groups.iter().any(|group| group.exists())
    }

    /// Removes the groups above the pods', if there is no pod of anybody in them.
    pub fn remove_classes(self) {
        let has_pods = |folder: &Path| {
            let mut listing = std::fs::read_dir(folder).into_iter().flatten().flatten();
            listing.any(|entry| entry.file_name().to_string_lossy().starts_with("pod"))
        };
        for root in self.every_root() {
            let classes = CLASSES.map(|class| root.join(class));
            if !classes.iter().any(|class| has_pods(class)) {
                // Fails where it is not empty, or not there.
                classes.iter().for_each(|class| drop(std::fs::remove_dir(class)));
            }
        }
    }

    /// The runtime makes groups in controllers that we write nothing into, too.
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

/// The group that the pod would have in each class.
fn groups_of(uid: &str) -> [String; 3] {
    CLASSES.map(|class| format!("/{class}/pod{uid}"))
}

/// Only folders can be removed in a cgroup file system; their files go with them.
fn remove_tree(group: &Path) {
    let Ok(listing) = std::fs::read_dir(group) else { return };
    for entry in listing.flatten() {
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            remove_tree(&entry.path());
        }
    }
    std::fs::remove_dir(group).ok();
}

/// Each level hands its controllers down to the next.
fn make_v2_groups(parent: &str) -> io::Result<()> {
    let mut path = PathBuf::from(ROOT);
    for part in parent.split('/').filter(|part| !part.is_empty()) {
        // One at a time: the kernel refuses the whole write for one controller that it lacks.
        for controller in ["+cpu", "+memory", "+pids", "+cpuset", "+io"] {
            std::fs::write(path.join("cgroup.subtree_control"), controller).ok();
        }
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

    fn lines(hierarchy: Hierarchy, limits: &PodLimits) -> Vec<String> {
        let line = |s: Setting| format!("{} {} {}", s.controller, s.file, s.value);
        limits.settings(hierarchy).into_iter().map(line).collect()
    }

    #[test]
    fn both_hierarchies_are_told_the_same() {
        let full =
            PodLimits { cpu_shares: 512, cpu_quota_micros: Some(50_000), memory_bytes: Some(64 << 20) };
        assert_eq!(
            lines(Hierarchy::V1, &full),
            [
                "cpu cpu.shares 512",
                "cpu cpu.cfs_period_us 100000",
                "cpu cpu.cfs_quota_us 50000",
                "memory memory.limit_in_bytes 67108864"
            ]
        );
        assert_eq!(
            lines(Hierarchy::V2, &full),
            ["cpu cpu.weight 20", "cpu cpu.max 50000 100000", "memory memory.max 67108864"]
        );
        let free = PodLimits { cpu_shares: 2, ..PodLimits::default() };
        assert_eq!(lines(Hierarchy::V1, &free), ["cpu cpu.shares 2"]);
        assert_eq!(lines(Hierarchy::V2, &free), ["cpu cpu.weight 1"]);
        assert!(lines(Hierarchy::Absent, &full).is_empty());
    }

    #[tokio::test]
    async fn a_pods_groups_go_in_every_controller() {
        let groups = Hierarchy::detect();
        if !groups.is_writable() {
            return eprintln!("no control groups (not root): the kernel was not asked");
        }
        let uid = format!("test-{}", std::process::id());
        let pod = format!("/kubepods/burstable/pod{uid}");
        groups.ensure_pod(&pod, &PodLimits { cpu_shares: 2, ..PodLimits::default() }).unwrap();
        let of_pod =
            || groups.every_root().into_iter().map(|root| root.join(&pod[1..])).filter(|path| path.exists());
        // The runtime makes one for each container.
        of_pod().for_each(|group| std::fs::create_dir(group.join("container")).unwrap());
        assert!(of_pod().count() > 0);
        groups.remove_pod(&uid).await;
        assert_eq!(of_pod().count(), 0);
    }

    #[test]
    fn weights_span_the_range_of_shares() {
        assert_eq!([2, 1024, 262_144].map(weight_of_shares), [1, 39, 10_000]);
    }
}
