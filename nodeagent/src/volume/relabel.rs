//! Chooses the volumes whose files the runtime gives a container's SELinux label. A hostPath is never among them.

use std::collections::BTreeSet;
use std::path::Path;

use super::{Mounted, csi, is_filled_by_agent, local};
use crate::pod::paths::Paths;

pub async fn volumes(paths: &Paths, uid: &str, mounted: &Mounted) -> BTreeSet<String> {
    let mounts = tokio::fs::read("/proc/thread-self/mounts").await.unwrap_or_default();
    choose(&paths.volumes(uid), mounted, &String::from_utf8_lossy(&mounts))
}

fn choose(folder: &Path, mounted: &Mounted, mounts: &str) -> BTreeSet<String> {
    let chosen = mounted.paths.iter().filter(|(name, path)| {
        let is_persistent = [csi::KIND, local::KIND].iter().any(|kind| path.starts_with(folder.join(kind)));
        is_filled_by_agent(folder, path)
            || (is_persistent && !mounted.read_only.contains(*name) && stores_labels(path, mounts))
    });
    chosen.map(|(name, _)| name.clone()).collect()
}

/// A file system that was mounted with `context=` has one fixed label.
fn stores_labels(path: &Path, mounts: &str) -> bool {
    let line = mounts.lines().rfind(|line| line.split(' ').nth(1) == path.to_str());
    line.is_some_and(|line| line.contains(",seclabel") && !line.contains(",context="))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hosts_files_and_file_systems_without_labels_are_left_alone() {
        let paths = [
            ("host", "/usr"),
            ("secret", "/v/kubernetes.io~secret/s"),
            ("disk", "/v/kubernetes.io~csi/a/mount"),
            ("share", "/v/kubernetes.io~csi/b/mount"),
        ];
        let mounted = Mounted {
            paths: paths.map(|(name, path)| (name.into(), path.into())).into(),
            ..Mounted::default()
        };
        let mounts = "/dev/a /usr xfs rw,seclabel 0 0\n\
                      /dev/b /v/kubernetes.io~csi/a/mount xfs rw,seclabel 0 0\n\
                      s:/ /v/kubernetes.io~csi/b/mount nfs rw 0 0";
        assert_eq!(Vec::from_iter(choose("/v".as_ref(), &mounted, mounts)), ["disk", "secret"]);
    }
}
