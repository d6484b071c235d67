//! The groups of one node: it makes, limits and removes them below `cgroupRoot`, with either driver.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Instant;

use balsa_base::task::spawn_blocking;
use tracing::warn;

use super::{CLASSES, Driver, Hierarchy, KUBEPODS, Limit, systemd};
use crate::{blocking, limits};

/// Its methods take a group's name without the root, such as `/kubepods/pod1`.
#[derive(Debug, Clone)]
pub struct Tree {
    pub hierarchy: Hierarchy,
    pub driver: Driver,
    /// Empty, or a path such as `/nodes/a`.
    pub root: String,
}

impl Tree {
    pub(super) fn at_top(hierarchy: Hierarchy, driver: Driver) -> Self {
        Self { hierarchy, driver, root: String::new() }
    }

    /// The path in the cgroup file system, as the runtime wants it.
    pub fn path(&self, group: &str) -> String {
        self.driver.path(&format!("{}{group}", self.root))
    }

    pub fn folder(&self, controller: &str, group: &str) -> PathBuf {
        self.hierarchy.group(controller, &self.path(group))
    }

    pub fn with_each_driver(&self) -> [Self; 2] {
        Driver::ALL.map(|driver| Self { driver, ..self.clone() })
    }

    /// Makes the group and its parents, and sets these limits.
    pub async fn ensure(&self, group: &str, limits: Vec<Limit>) -> io::Result<()> {
        self.ensure_path(self.path(group), limits).await
    }

    pub(crate) async fn ensure_path(&self, path: String, mut limits: Vec<Limit>) -> io::Result<()> {
        let hierarchy = self.hierarchy;
        if !hierarchy.is_writable() {
            return Ok(());
        }
        let began = Instant::now();
        let checked = (path.clone(), limits.clone());
        spawn_blocking(move || check_memory(hierarchy, &checked.0, &checked.1)).await??;
        if self.driver == Driver::Systemd {
            systemd::ensure(hierarchy, &path, &limits).await?;
            limits.retain(|limit| systemd::property(hierarchy, *limit).is_none());
        }
        let written = spawn_blocking(move || hierarchy.write(&path, &limits)).await?;
        crate::metrics::cgroup_changed("update", began.elapsed());
        written
    }

    /// Bytes. Blocks.
    pub fn working_set(&self, group: &str) -> Option<u64> {
        working_set(self.hierarchy, &self.path(group))
    }

    /// Counts the pod's tasks. Blocks.
    pub fn processes(&self, uid: &str) -> u64 {
        groups_of(uid)
            .iter()
            .filter_map(|group| number(&self.folder("pids", group).join("pids.current")))
            .sum()
    }

    /// Removes the pod's group, of whichever class and driver it was. The kernel lets go of a group some moments after its
    /// last process; one that still has processes after [`limits::CGROUP_TRIES`] stays.
    pub async fn remove_pod(&self, uid: &str) {
        let began = Instant::now();
        for group in groups_of(uid) {
            self.stop_slice(&group).await;
        }
        for _ in 0..limits::CGROUP_TRIES {
            // A container with a writable cgroup can nest any number of groups.
            let (tree, owned) = (self.clone(), uid.to_owned());
            if blocking::run(move || tree.try_remove_pod(&owned)).await {
                return crate::metrics::cgroup_changed("destroy", began.elapsed());
            }
            tokio::time::sleep(limits::CGROUP_PAUSE).await;
        }
        warn!(uid, "the pod's control group still has processes; it stays");
    }

    #[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
    pub(super) fn try_remove_pod(&self, uid: &str) -> bool {
        if uid.is_empty() || uid.contains('/') {
            return true;
        }
        let folders = groups_of(uid).map(|group| self.folders(&group)).concat();
        folders.iter().for_each(|folder| remove_tree(folder));
        !folders.iter().any(|folder| folder.exists())
    }

    /// Removes the groups above the pods', unless they hold a group of any node.
    pub(super) async fn remove_classes(&self) {
        if self.is_empty() {
            self.stop_slice(KUBEPODS).await;
            self.remove_empty(&CLASSES);
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        let classes = CLASSES.map(|class| self.folders(class)).concat();
        classes.iter().flat_map(|class| children(class)).all(|child| classes.contains(&child))
    }

    /// The kernel refuses to remove a group that is in use.
    #[expect(clippy::disallowed_methods, reason = "it uses files of the kernel, which are in memory")]
    pub(super) fn remove_empty(&self, groups: &[&str]) {
        groups
            .iter()
            .flat_map(|group| self.folders(group))
            .for_each(|folder| drop(std::fs::remove_dir(folder)));
    }

    async fn stop_slice(&self, group: &str) {
        let slices = Self { driver: Driver::Systemd, ..self.clone() };
        if tokio::fs::try_exists(slices.folder("memory", group)).await.unwrap_or(true)
            && let Err(error) = systemd::stop(&slices.path(group)).await
        {
            warn!(%error, group, "a slice was not stopped");
        }
    }

    /// In every controller and for both drivers.
    fn folders(&self, group: &str) -> Vec<PathBuf> {
        let paths = self.with_each_driver().map(|tree| tree.path(group));
        let below = |root: PathBuf| paths.each_ref().map(|path| root.join(path.trim_start_matches('/')));
        self.hierarchy.every_root().into_iter().flat_map(below).collect()
    }
}

/// With cgroups v2 the kernel would accept a limit below the use, and kill processes.
fn check_memory(hierarchy: Hierarchy, path: &str, limits: &[Limit]) -> io::Result<()> {
    let is_too_low = |limit: &Limit| matches!(limit, Limit::MemoryBytes(most @ Some(_)) if working_set(hierarchy, path) > *most);
    if limits.iter().any(is_too_low) {
        return Err(io::Error::other(
            "it uses more memory than its new limit; the limit is set when it uses less",
        ));
    }
    Ok(())
}

#[expect(clippy::disallowed_methods, reason = "it uses files of the kernel, which are in memory")]
fn working_set(hierarchy: Hierarchy, path: &str) -> Option<u64> {
    let (usage, inactive) = match hierarchy {
        Hierarchy::V1 => ("memory.usage_in_bytes", "total_inactive_file "),
        Hierarchy::V2 => ("memory.current", "inactive_file "),
        Hierarchy::Absent => return None,
    };
    let folder = hierarchy.group("memory", path);
    let stat = std::fs::read_to_string(folder.join("memory.stat")).ok()?;
    let inactive = stat.lines().find_map(|line| line.strip_prefix(inactive)?.parse().ok())?;
    Some(number(&folder.join(usage))?.saturating_sub(inactive))
}

#[expect(clippy::disallowed_methods, reason = "it uses files of the kernel, which are in memory")]
fn number(file: &Path) -> Option<u64> {
    std::fs::read_to_string(file).ok()?.trim().parse().ok()
}

/// The group that the pod would have in each class.
fn groups_of(uid: &str) -> [String; 3] {
    CLASSES.map(|class| format!("{class}/pod{uid}"))
}

#[expect(clippy::disallowed_methods, reason = "it uses files of the kernel, which are in memory")]
fn children(group: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let entries = std::fs::read_dir(group).into_iter().flatten().flatten();
    entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir())).map(|entry| entry.path())
}

/// Only folders can be removed in a cgroup file system; their files go with them.
#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
fn remove_tree(group: &Path) {
    children(group).for_each(|child| remove_tree(&child));
    std::fs::remove_dir(group).ok();
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cgroup::PodLimits;

    #[tokio::test]
    async fn a_pods_groups_go_in_every_controller_and_the_classes_after_them() {
        let root = format!("/balsa-test-{}", std::process::id());
        let tree = Tree { hierarchy: Hierarchy::detect(), driver: Driver::Cgroupfs, root };
        assert!(tree.hierarchy.is_writable(), "this test needs root and a writable /sys/fs/cgroup");
        let pod = "/kubepods/burstable/podu1";
        let existing = |group| tree.folders(group).into_iter().filter(|folder| folder.exists());
        tree.ensure(pod, PodLimits { cpu_shares: 2, ..PodLimits::default() }.to_list()).await.unwrap();
        // The runtime makes one for each container.
        existing(pod).for_each(|group| std::fs::create_dir(group.join("container")).unwrap());
        assert!(!tree.is_empty() && tree.working_set(pod).is_some());
        tree.remove_pod("u1").await;
        tree.remove_classes().await;
        tree.remove_empty(&[""]);
        assert_eq!(existing("").count(), 0);
    }
}
