//! fsGroup: hands the files of a persistent volume to the pod's group.
//!
//! This happens once for each pod, so that a restarted agent does not change modes under a running database. Files are
//! changed by handle, because another pod that shares the volume could swap a name for a link to the host's files.

use std::fs::{self, Metadata, OpenOptions, Permissions};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt, chown};
use std::path::Path;

use nix::fcntl::OFlag;
use tracing::warn;

use super::{Reason, Site, io, make_dir};
use crate::limits;
use crate::pod::facts;

pub async fn apply(site: &Site<'_>, volume: &Path) -> Result<(), Reason> {
    let Some(group) = site.fs_group() else { return Ok(()) };
    let context = facts::spec(site.pod).security_context.as_ref();
    let trusts_root =
        context.is_some_and(|it| it.fs_group_change_policy.as_deref() == Some("OnRootMismatch"));
    let done = site.volumes.paths.pod(facts::uid(site.pod)).join("fs-group-applied").join(site.name);
    let volume = volume.to_owned();
    #[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
    let work = move || {
        let root = volume.metadata().map_err(io("stat", &volume))?;
        let is_right = trusts_root && is_shared(&root, group);
        // A driver may have made the volume anew after a restart of the machine.
        let was_applied = done.try_exists().map_err(io("find", &done))? && root.gid() == group;
        if !is_right && !was_applied {
            let refused = share(&volume, group, root.dev(), 0).map_err(io("apply fsGroup to", &volume))?;
            if refused > 0 {
                warn!(volume = %volume.display(), refused, "the file system refuses fsGroup for some files");
            }
        }
        make_dir(&done)
    };
    site.held.blocking(work).await
}

/// Changes a folder after its content, so that a root that is right stands for the whole volume.
/// Returns how many changes were refused. As with the kubelet, those do not hold the pod up: NFS with `root_squash` refuses all.
#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
fn share(path: &Path, group: u32, device: u64, depth: usize) -> std::io::Result<usize> {
    let flags = (OFlag::O_PATH | OFlag::O_NOFOLLOW).bits();
    let file = match OpenOptions::new().read(true).custom_flags(flags).open(path) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(0),
        opened => opened?,
    };
    let (found, handle) = (file.metadata()?, format!("/proc/self/fd/{}", file.as_raw_fd()));
    if found.is_symlink() || (found.is_dir() && found.dev() != device) {
        return Ok(0);
    }
    if depth > limits::FS_GROUP_DEPTH {
        return Err(std::io::Error::other(
            "its folders are nested too deeply: flatten them, or leave fsGroup out",
        ));
    }
    let mut refused = 0;
    if found.is_dir() {
        for entry in fs::read_dir(&handle)? {
            refused += share(&entry?.path(), group, device, depth + 1)?;
        }
    }
    if is_shared(&found, group) {
        return Ok(refused);
    }
    let changed = chown(&handle, None, Some(group))
        .and_then(|()| fs::set_permissions(&handle, Permissions::from_mode(shared_mode(&found))));
    Ok(refused + usize::from(changed.is_err()))
}

fn is_shared(found: &Metadata, group: u32) -> bool {
    found.gid() == group && found.mode() == shared_mode(found)
}

fn shared_mode(found: &Metadata) -> u32 {
    found.mode() | if found.is_dir() { 0o2770 } else { 0o660 }
}
