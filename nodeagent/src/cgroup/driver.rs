//! `cgroupDriver`: whether the agent or systemd makes the groups of pods. The container runtime must use the same.

use std::io;

use super::{Hierarchy, PodLimits, Tree, systemd};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, clap::ValueEnum, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Driver {
    #[default]
    Cgroupfs,
    Systemd,
}

impl Driver {
    pub const ALL: [Self; 2] = [Self::Cgroupfs, Self::Systemd];

    pub fn is_available(self) -> bool {
        self == Self::Cgroupfs || systemd::is_running()
    }

    /// Where a group such as `/kubepods/pod1` lies in the cgroup file system.
    pub fn path(self, group: &str) -> String {
        match self {
            Self::Cgroupfs => group.to_owned(),
            Self::Systemd => systemd::path(group),
        }
    }

    pub async fn ensure_pod(self, hierarchy: Hierarchy, group: &str, limits: &PodLimits) -> io::Result<()> {
        Tree::at_top(hierarchy, self).ensure(group, limits.to_list()).await
    }
}
