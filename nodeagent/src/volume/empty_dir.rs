//! emptyDir: a folder, a tmpfs or a hugetlbfs that lives as long as its pod runs.

use std::os::unix::fs::{PermissionsExt, chown};
use std::path::{Path, PathBuf};

use balsa_machinery::Quantity;
use balsa_machinery::quota::Side;
use k8s_openapi::api::core::v1::{EmptyDirVolumeSource, Pod};
use nix::mount::{MsFlags, mount};

use super::{Reason, Site, io, make_dir};
use crate::host::huge_pages::PageSize;
use crate::host::mounts;
use crate::pod::resources;

pub const KIND: &str = "kubernetes.io~empty-dir";

pub async fn set_up(site: &Site<'_>, source: &EmptyDirVolumeSource) -> Result<PathBuf, Reason> {
    let path = site.folder(KIND, site.name);
    let group = site.fs_group();
    match source.medium.as_deref().unwrap_or_default() {
        "" => site.held.blocking(move || make(&path, group).map(|()| path)).await,
        "Memory" => {
            let size = memory_bytes(site, source);
            site.held.blocking(move || make_in_memory(&path, size, group).map(|()| path)).await
        }
        medium if medium.starts_with("HugePages") => {
            let size = page_size(site.pod, medium)?;
            site.held.blocking(move || make_huge(&path, size, group).map(|()| path)).await
        }
        other => Err(Reason::Unsupported(format!("emptyDir with medium {other}"))),
    }
}

/// The smallest of `sizeLimit`, the pod's memory limit and the node's allocatable memory (KEP-1967). Zero is no limit.
fn memory_bytes(site: &Site<'_>, source: &EmptyDirVolumeSource) -> Option<i64> {
    let own = source.size_limit.as_ref().and_then(|raw| Quantity::parse(&raw.0).ok());
    let limits = own.into_iter().chain(resources::pod_limit(site.pod, "memory")).map(|limit| limit.value());
    limits.chain([site.volumes.node.allocatable_memory_bytes]).filter(|bytes| *bytes > 0).min()
}

fn make_in_memory(path: &Path, size_bytes: Option<i64>, fs_group: Option<u32>) -> Result<(), Reason> {
    make_dir(path)?;
    mounts::tmpfs_for_group(path, size_bytes, fs_group).map_err(io("mount tmpfs at", path))
}

/// The medium `HugePages` means the only size that the pod requests.
fn page_size(pod: &Pod, medium: &str) -> Result<PageSize, Reason> {
    let named = PageSize::of_resource(&medium.replace("HugePages", "hugepages"));
    let requested =
        resources::total(pod, Side::Requests).into_keys().filter_map(|name| PageSize::of_resource(&name));
    match requested.filter(|size| medium == "HugePages" || named == Some(*size)).collect::<Vec<_>>()[..] {
        [size] => Ok(size),
        [] => Err(Reason::Refused(format!("the medium {medium} needs a request for such pages"))),
        _ => Err(Reason::Refused(
            "the pod requests several page sizes: name one, as in HugePages-2Mi".to_owned(),
        )),
    }
}

fn make_huge(path: &Path, size: PageSize, fs_group: Option<u32>) -> Result<(), Reason> {
    make_dir(path)?;
    if !mounts::is_mount_point(path).map_err(io("look for a mount at", path))? {
        let (flags, options) = (MsFlags::MS_NODEV | MsFlags::MS_NOSUID, format!("pagesize={}", size.0));
        let mounted = mount(Some("nodev"), path, Some("hugetlbfs"), flags, Some(options.as_str()));
        mounted.map_err(std::io::Error::from).map_err(io("mount hugetlbfs at", path))?;
    }
    open_to_all(path, fs_group).map_err(io("set the mode of", path))
}

#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
fn make(path: &Path, fs_group: Option<u32>) -> Result<(), Reason> {
    if !path.try_exists().map_err(io("find", path))? {
        // The folder gets its name last, so that a crash cannot leave it with the wrong mode. No volume's name has a dot.
        let draft = path.with_extension("new");
        make_dir(&draft)?;
        open_to_all(&draft, fs_group).map_err(io("set the mode of", &draft))?;
        std::fs::rename(&draft, path).map_err(io("create", path))?;
    }
    Ok(())
}

/// An emptyDir is everyone's in the pod; with fsGroup new files inherit the group.
#[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
pub(super) fn open_to_all(path: &Path, fs_group: Option<u32>) -> std::io::Result<()> {
    let mode = if fs_group.is_some() { 0o2777 } else { 0o777 };
    // A tmpfs keeps its sticky bit, as with the kubelet.
    let mode = mode | (path.metadata()?.permissions().mode() & 0o1000);
    chown(path, None, fs_group)?;
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode))
}
