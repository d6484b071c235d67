//! emptyDir: a folder or a tmpfs that lives as long as its pod runs.

use std::os::unix::fs::{PermissionsExt, chown};
use std::path::{Path, PathBuf};

use k8s_openapi::api::core::v1::EmptyDirVolumeSource;

use super::{Reason, Site, io, make_dir, mounts};

pub const KIND: &str = "kubernetes.io~empty-dir";

pub async fn set_up(site: &Site<'_>, source: &EmptyDirVolumeSource) -> Result<PathBuf, Reason> {
    let (path, source, group) = (site.folder(KIND, site.name), source.clone(), site.fs_group());
    site.held.blocking(move || make(&path, &source, group).map(|()| path)).await
}

fn make(path: &Path, source: &EmptyDirVolumeSource, fs_group: Option<u32>) -> Result<(), Reason> {
    let is_new = !path.exists();
    make_dir(path)?;
    let limit = source.size_limit.as_ref();
    let limit = limit.and_then(|raw| balsa_proto::meta::Quantity::parse(&raw.0).ok()).map(|q| q.value());
    match source.medium.as_deref() {
        None | Some("") => {}
        Some("Memory") => mounts::tmpfs(path, limit).map_err(io("mount tmpfs at", path))?,
        Some(other) => return Err(Reason::Unsupported(format!("emptyDir with medium {other}"))),
    }
    if is_new || source.medium.as_deref() == Some("Memory") {
        open_to_all(path, fs_group).map_err(io("set the mode of", path))?;
    }
    Ok(())
}

/// An emptyDir is everyone's in the pod; with fsGroup new files inherit the group.
fn open_to_all(path: &Path, fs_group: Option<u32>) -> std::io::Result<()> {
    let mode = if fs_group.is_some() { 0o2777 } else { 0o777 };
    chown(path, None, fs_group)?;
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode))
}
