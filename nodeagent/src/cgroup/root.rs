//! Remembers `cgroupRoot` in the agent's folder, for the next start and for `balsa down`, which reads no configuration.

use std::path::Path;

use futures::future::join_all;
use serde::{Deserialize, Serialize};

use super::{Driver, Hierarchy, Tree};
use crate::config::Config;
use crate::error::Error;

/// A node that never had a root has no file.
const FILE: &str = "cgroup-root.json";

#[derive(Default, Serialize, Deserialize)]
struct Record {
    root: String,
    /// The agent made this group.
    is_ours: bool,
}

/// Refuses another root or driver while pods run: the runtime could not start a container in their sandboxes.
pub fn claim(config: &Config) -> Result<(), Error> {
    let (old, uids) = (read(&config.root_dir).tree(), config.paths().pod_uids());
    let new =
        Tree { driver: config.cgroup_driver, root: config.resources.cgroups.root.clone(), ..old.clone() };
    for used in old.with_each_driver().iter().filter(|tree| uids.iter().any(|uid| tree.processes(uid) > 0)) {
        if used.driver != new.driver {
            return Err(Error::CgroupDriverChanged);
        }
        if used.root != new.root {
            let advice = "change it back, or end them first (balsa down, or a reboot)";
            return Err(Error::Flag(format!(
                "pods of this node run under cgroupRoot {}/: {advice}",
                used.root
            )));
        }
    }
    if old.root == new.root {
        return Ok(());
    }
    let is_ours = !new.root.is_empty() && !new.folder("memory", "").exists();
    let (path, record) = (config.root_dir.join(FILE), serde_json::json!(Record { root: new.root, is_ours }));
    std::fs::create_dir_all(&config.root_dir)
        .and_then(|()| std::fs::write(&path, record.to_string()))
        .map_err(|source| Error::Create { path, source })
}

/// Removes the groups of a node whose pods have ended.
pub async fn remove(config: &Config) {
    let record = read(&config.root_dir);
    let tree = record.tree();
    join_all(config.paths().pod_uids().iter().map(|uid| tree.remove_pod(uid))).await;
    tree.remove_classes().await;
    if record.is_ours {
        tree.remove_empty(&[""]);
    }
}

fn read(root_dir: &Path) -> Record {
    serde_json::from_slice(&std::fs::read(root_dir.join(FILE)).unwrap_or_default()).unwrap_or_default()
}

impl Record {
    fn tree(&self) -> Tree {
        Tree { hierarchy: Hierarchy::detect(), driver: Driver::Cgroupfs, root: self.root.clone() }
    }
}
