//! Links the kubelet's directory and containerd's socket from their usual paths to this node's.
//!
//! Only the node in the default data directory does so, because a machine can have several. An existing path is never replaced.

#![expect(
    clippy::disallowed_methods,
    reason = "runs before the components start, or after they have stopped"
)]

use std::io::{self, ErrorKind};
use std::path::Path;

use anyhow::{Context, Result};

use crate::cluster::settings::Settings;
use crate::host::layout::Layout;
use crate::host::part::Part;

const DEFAULT_DATA_DIR: &str = "/var/lib/balsa";
const KUBELET_DIR: &str = "/var/lib/kubelet";
const CRI_SOCKET: &str = "/run/containerd/containerd.sock";

/// A failure is only logged: the node works without the links.
pub fn create(settings: &Settings) {
    let layout = &settings.layout;
    if layout.data_dir != Path::new(DEFAULT_DATA_DIR) {
        return;
    }
    if settings.args.overrides(Part::NodeAgent, "root-dir") {
        // The links of an earlier start would lead CSI drivers to a directory that the agent has left.
        if let Err(error) = remove(layout) {
            tracing::warn!("{error:#}");
        }
        return;
    }
    let node = layout.node_dir();
    // Manifests mount these with `type: Directory`.
    let folders = ["plugins", "pods"].iter().try_for_each(|name| private_folder(&node.join(name)));
    if let Err(error) = folders.and_then(|()| link(Path::new(KUBELET_DIR), &node)) {
        tracing::warn!(%error, "cannot link {KUBELET_DIR} to {}: move it away, or give CSI drivers the real path", node.display());
    }
    // Docker would run its containers on any containerd that it finds there.
    let has_docker = ["/usr/bin", "/usr/sbin", "/usr/local/bin"]
        .iter()
        .any(|folder| Path::new(folder).join("dockerd").try_exists().unwrap_or(true));
    let is_external = settings.runtime_socket().is_some()
        || settings.args.overrides(Part::NodeAgent, "container-runtime-endpoint");
    let change = if has_docker || is_external { unlink } else { link };
    if let Err(error) = change(Path::new(CRI_SOCKET), &layout.containerd_socket()) {
        tracing::info!(%error, "{CRI_SOCKET} is left as it is");
    }
}

pub fn remove(layout: &Layout) -> Result<()> {
    if layout.data_dir == Path::new(DEFAULT_DATA_DIR) {
        for (place, target) in [(KUBELET_DIR, layout.node_dir()), (CRI_SOCKET, layout.containerd_socket())] {
            unlink(Path::new(place), &target).with_context(|| format!("remove the link {place}"))?;
        }
    }
    Ok(())
}

fn private_folder(path: &Path) -> io::Result<()> {
    use std::os::unix::fs::DirBuilderExt;
    path.parent().map_or(Ok(()), std::fs::create_dir_all)?;
    std::fs::DirBuilder::new().recursive(true).mode(0o750).create(path)
}

fn link(place: &Path, target: &Path) -> io::Result<()> {
    place.parent().map_or(Ok(()), std::fs::create_dir_all)?;
    if leads_to(place, target)? { Ok(()) } else { std::os::unix::fs::symlink(target, place) }
}

fn unlink(place: &Path, target: &Path) -> io::Result<()> {
    if leads_to(place, target)? { std::fs::remove_file(place) } else { Ok(()) }
}

fn leads_to(place: &Path, target: &Path) -> io::Result<bool> {
    match place.read_link() {
        // `InvalidInput` means that it is not a link.
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::InvalidInput) => Ok(false),
        found => Ok(found? == target),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unreadable_link_does_not_count_as_removed() {
        let folder = tempfile::tempdir().unwrap();
        let circle = folder.path().join("circle");
        link(&circle, &circle).unwrap();
        assert!(unlink(&circle.join("link"), folder.path()).is_err());
    }

    #[test]
    fn only_our_own_link_is_made_and_removed() {
        let folder = tempfile::tempdir().unwrap();
        let [ours, free, empty, file, dangling] =
            ["a", "b/c", "d", "e", "f"].map(|name| folder.path().join(name));
        std::fs::create_dir(&empty).unwrap();
        std::fs::write(&file, "").unwrap();
        link(&dangling, Path::new("elsewhere")).unwrap();
        for (place, is_free) in [(free, true), (empty, false), (file, false), (dangling, false)] {
            assert_eq!([link(&place, &ours).is_ok(), link(&place, &ours).is_ok()], [is_free; 2]);
            unlink(&place, &ours).unwrap();
            assert_eq!(place.symlink_metadata().is_err(), is_free, "{}", place.display());
        }
    }
}
