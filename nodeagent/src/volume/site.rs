//! The context in which one volume of one pod is set up.

use std::path::{Path, PathBuf};

use k8s_openapi::api::core::v1::Pod;
use tokio::process::Command;

use super::{Held, Reason, Volumes, io, make_dir, payload};
use crate::command;
use crate::host::mounts;
use crate::pod::facts;

pub struct Site<'a> {
    pub volumes: &'a Volumes,
    pub pod: &'a Pod,
    pub pod_ips: &'a [String],
    /// The volume's name in the pod's spec.
    pub name: &'a str,
    /// The pod's lock.
    pub held: &'a Held,
    /// Shared by all volumes of the pod.
    pub(super) files: &'a payload::Budget,
}

impl Site<'_> {
    pub fn folder(&self, kind: &str, name: &str) -> PathBuf {
        self.volumes.paths.volume(facts::uid(self.pod), kind, name)
    }

    pub fn fs_group(&self) -> Option<u32> {
        super::fs_group(self.pod)
    }

    /// Makes the folder if it is missing. True: nothing is mounted on it yet.
    pub async fn is_vacant(&self, target: &Path) -> Result<bool, Reason> {
        let target = target.to_owned();
        let look =
            move || match mounts::is_mount_point(&target).map_err(io("look for a mount at", &target))? {
                true => Ok(false),
                false => make_dir(&target).map(|()| true),
            };
        self.held.blocking(look).await
    }
}

/// Uses mount(8), because `mountOptions` are written in its language and NFS needs its helper.
pub async fn mount(fs_type: &str, options: &[String], source: &str, target: &Path) -> std::io::Result<()> {
    let options = if options.is_empty() { "defaults".to_owned() } else { options.join(",") };
    command::run(Command::new("mount").args(["-t", fs_type, "-o", &options, "--", source]).arg(target)).await
}
