//! Creates the mount points of volumes that a container mounts inside a configMap, secret, downwardAPI or projected volume.
//!
//! The runtime cannot create them, because it mounts the outer volume read-only.

#![expect(clippy::disallowed_methods, reason = "its functions run on blocking threads")]

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Component, Path, PathBuf};

use crate::pod::container_config::BoundMount;

/// `volume` is one of `mounts`, which are those of one container.
pub fn make_mount_points(volume: &BoundMount, mounts: &[BoundMount]) -> io::Result<()> {
    let outer = cleaned(&volume.container_path);
    let mut inner: Vec<_> = mounts
        .iter()
        .filter_map(|mount| {
            Some((cleaned(&mount.container_path).strip_prefix(&outer).ok()?.to_owned(), mount))
        })
        .collect();
    // A folder sorts before the paths in it, and a mount point in an inner volume is not this volume's.
    inner.sort_by(|one, other| one.0.cmp(&other.0));
    inner.retain(|(path, _)| !path.as_os_str().is_empty());
    inner.dedup_by(|later, earlier| later.0.starts_with(&earlier.0));
    for (path, mount) in inner {
        // The runtime creates a missing hostPath as a folder.
        let is_file = mount.host_path.metadata().is_ok_and(|source| !source.is_dir());
        make(&volume.host_path, &path, is_file)?;
    }
    Ok(())
}

fn make(volume: &Path, inner: &Path, is_file: bool) -> io::Result<()> {
    let last = volume.join(inner);
    let mut path = volume.to_owned();
    for part in inner {
        path.push(part);
        // A link leads to the volume's own files. A mount may cover one, but nothing is added to them.
        if path.is_symlink() {
            return Ok(());
        }
        if path.try_exists()? {
            continue;
        }
        if is_file && path == last {
            File::create_new(&path)?;
        } else {
            fs::create_dir(&path)?;
            fs::set_permissions(&path, Permissions::from_mode(0o755))?;
        }
    }
    Ok(())
}

/// Resolves `.` and `..` by name, from the container's root.
fn cleaned(mount_path: &str) -> PathBuf {
    let mut path = PathBuf::from("/");
    for part in Path::new(mount_path).components() {
        match part {
            Component::Normal(name) => path.push(name),
            Component::ParentDir => drop(path.pop()),
            Component::Prefix(_) | Component::RootDir | Component::CurDir => {}
        }
    }
    path
}
