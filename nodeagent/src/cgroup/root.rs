//! Remembers `cgroupRoot` in the agent's folder, for the next start and for `balsa down`, which reads no configuration.

use std::path::Path;

use futures::future::join_all;
use serde::{Deserialize, Serialize};
use tracing::warn;

use super::{Driver, Hierarchy, Tree};
use crate::error::Error;
use crate::pod::paths::Paths;

/// A node that never had a root has no file.
const FILE: &str = "cgroup-root.json";

#[derive(Default, Serialize, Deserialize)]
struct Record {
    root: String,
    /// The agent made this group.
    is_ours: bool,
}

/// Refuses another root or driver while pods run: the runtime could not start a container in their sandboxes.
pub fn check(paths: &Paths, driver: Driver, root: &str) -> Result<(), Error> {
    let uids = paths.try_pod_uids().map_err(|source| Error::Read { path: paths.pods(), source })?;
    let old = read(&paths.root_dir)?.tree();
    let new = Tree { driver, root: root.to_owned(), ..old.clone() };
    for used in old.with_each_driver().iter().filter(|tree| uids.iter().any(|uid| tree.processes(uid) > 0)) {
        if used.driver != new.driver {
            return Err(Error::CgroupDriverChanged);
        }
        if used.root != new.root {
            let advice = "change it back, or stop them first (balsa down, or a reboot)";
            return Err(Error::Flag(format!(
                "pods of this node run under cgroupRoot {}/: {advice}",
                used.root
            )));
        }
    }
    Ok(())
}

/// Records the root, if [`check`] allows it.
#[expect(clippy::disallowed_methods, reason = "it runs at start-up")]
pub fn claim(paths: &Paths, driver: Driver, root: &str) -> Result<(), Error> {
    check(paths, driver, root)?;
    let old = read(&paths.root_dir)?.tree();
    let new = Tree { driver, root: root.to_owned(), ..old.clone() };
    if old.root == new.root {
        return Ok(());
    }
    let is_ours = !new.root.is_empty() && !new.folder("memory", "").exists();
    let (path, record) = (paths.root_dir.join(FILE), serde_json::json!(Record { root: new.root, is_ours }));
    std::fs::create_dir_all(&paths.root_dir)
        .and_then(|()| std::fs::write(&path, record.to_string()))
        .map_err(|source| Error::Create { path, source })
}

/// Removes the groups of a node whose pods have ended.
pub async fn remove(paths: &Paths) {
    let record = match read(&paths.root_dir) {
        Ok(record) => record,
        Err(error) => {
            return warn!(error = &error as &dyn std::error::Error, "the node's cgroups were not removed");
        }
    };
    let tree = record.tree();
    join_all(paths.pod_uids().iter().map(|uid| tree.remove_pod(uid))).await;
    tree.remove_classes().await;
    if record.is_ours {
        tree.remove_empty(&[""]);
    }
}

/// A file that a power cut has left incomplete counts as none: no pod runs after a reboot.
#[expect(clippy::disallowed_methods, reason = "it runs at start-up and in `balsa down`")]
fn read(root_dir: &Path) -> Result<Record, Error> {
    let path = root_dir.join(FILE);
    match std::fs::read(&path) {
        Ok(bytes) => Ok(serde_json::from_slice(&bytes).unwrap_or_default()),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(Record::default()),
        Err(source) => Err(Error::Read { path, source }),
    }
}

impl Record {
    fn tree(&self) -> Tree {
        Tree { hierarchy: Hierarchy::detect(), driver: Driver::Cgroupfs, root: self.root.clone() }
    }
}
