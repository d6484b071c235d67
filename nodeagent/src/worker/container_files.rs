//! The files that the agent makes for each container: `/etc/hosts`, the termination message, and the folder of its log.
//!
//! Containers can write to the first two. Every function blocks.

#![expect(clippy::disallowed_methods, reason = "its functions run on blocking threads")]

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;

use k8s_openapi::api::core::v1::Pod;

use super::task::Shared;
use crate::pod::{facts, hosts};
use crate::{limits, regular_file};

/// Other users of the host must not enter it: tokens and Secrets in it are readable for all, and emptyDirs writable.
pub fn create_pod_folder(shared: &Shared, pod: &Pod) -> Result<(), String> {
    let folder = shared.paths.pod(facts::uid(pod));
    fs::create_dir_all(&folder)
        .and_then(|()| fs::set_permissions(&folder, Permissions::from_mode(0o750)))
        .map_err(|error| format!("create {}: {error}", folder.display()))
}

pub fn prepare(
    shared: &Shared,
    pod: &Pod,
    container: &str,
    attempt: u32,
    pod_ips: &[String],
) -> io::Result<()> {
    let (paths, uid) = (&shared.paths, facts::uid(pod));
    fs::create_dir_all(paths.termination_messages(uid, container))?;
    let message = regular_file::overwrite(&paths.termination_message(uid, container, attempt), b"")?;
    // The container's user is not known to be root.
    message.set_permissions(Permissions::from_mode(0o666))?;
    // The attempt that has just ended is kept, and the dead ones before it. Older messages would pile up in a crash loop.
    if let Some(old) = attempt.checked_sub(limits::DEAD_CONTAINERS_KEPT as u32 + 2) {
        fs::remove_file(paths.termination_message(uid, container, old)).ok();
    }
    fs::create_dir_all(paths.logs(pod).join(container))?;
    hosts::write(&paths.etc_hosts(uid), &hosts::try_content(pod, pod_ips, &shared.dns.domain)?)
}
