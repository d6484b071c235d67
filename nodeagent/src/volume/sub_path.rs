//! subPath: a part of a volume, bound to a folder of ours before the container can change it.
//!
//! A container that shares the volume could put a symlink to `/` at the subPath. So the path is resolved once, checked to
//! be inside the volume, opened, and what was opened (not its name) is bind-mounted.

#![expect(clippy::disallowed_methods, reason = "its functions run on blocking threads")]

use std::fs::OpenOptions;
use std::os::fd::AsRawFd;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use nix::fcntl::OFlag;

use crate::host::mounts;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("subPath {0} must be relative and without ..")]
    NotRelative(String),
    #[error("subPath {sub} leads out of the volume")]
    LeadsOut { sub: String },
    #[error("{action} {}: {source}", path.display())]
    Io { action: &'static str, path: PathBuf, source: std::io::Error },
}

fn io(action: &'static str, path: &Path) -> impl FnOnce(std::io::Error) -> Error {
    let path = path.to_path_buf();
    move |source| Error::Io { action, path, source }
}

/// Binds `volume/sub` to `target`. What is there already from an earlier start of the container is replaced.
pub fn bind(volume: &Path, sub: &str, target: &Path) -> Result<(), Error> {
    check_relative(sub)?;
    let root = volume.canonicalize().map_err(io("resolve", volume))?;
    let source = resolve(&root, sub)?;
    // A place in the tree and no more: opening a pipe would wait for its writer, and a socket cannot be opened.
    let place = (OFlag::O_PATH | OFlag::O_NOFOLLOW).bits();
    let opened = OpenOptions::new().read(true).custom_flags(place).open(&source);
    let opened = opened.map_err(io("open", &source))?;
    // Between the check and the opening a symlink may have appeared: ask the kernel what was opened.
    let handle = PathBuf::from(format!("/proc/self/fd/{}", opened.as_raw_fd()));
    let real = std::fs::read_link(&handle).map_err(io("resolve", &handle))?;
    let kind = opened.metadata().map_err(io("stat", &source))?.file_type();
    if !real.starts_with(&root) || kind.is_symlink() {
        return Err(Error::LeadsOut { sub: sub.to_owned() });
    }
    prepare(target, kind.is_dir()).map_err(io("create", target))?;
    mounts::bind(&handle, target).map_err(io("bind to", target))
}

pub(super) fn check_relative(sub: &str) -> Result<(), Error> {
    if sub.starts_with('/') || sub.split('/').any(|part| part == "..") {
        return Err(Error::NotRelative(sub.to_owned()));
    }
    Ok(())
}

/// The existing path, or a new folder inside the volume.
fn resolve(root: &Path, sub: &str) -> Result<PathBuf, Error> {
    let wanted = root.join(sub);
    let leads_out = || Error::LeadsOut { sub: sub.to_owned() };
    if let Ok(found) = wanted.canonicalize() {
        return if found.starts_with(root) { Ok(found) } else { Err(leads_out()) };
    }
    let mut path = root.to_path_buf();
    for part in Path::new(sub).components() {
        path.push(part);
        if !path.exists() {
            create_like(&path, root).map_err(io("create", &path))?;
        }
        path = path.canonicalize().map_err(io("resolve", &path))?;
        if !path.starts_with(root) {
            return Err(leads_out());
        }
    }
    Ok(path)
}

/// A user who may write to the volume may write to the new folder.
fn create_like(path: &Path, root: &Path) -> std::io::Result<()> {
    match std::fs::create_dir(path) {
        // Another pod with the same subPath was quicker.
        Err(error) if error.kind() == std::io::ErrorKind::AlreadyExists => return Ok(()),
        created => created?,
    }
    let flags = (OFlag::O_DIRECTORY | OFlag::O_NOFOLLOW).bits();
    let folder = OpenOptions::new().read(true).custom_flags(flags).open(path)?;
    // A container may have swapped a folder above it for a link.
    if !std::fs::read_link(format!("/proc/self/fd/{}", folder.as_raw_fd()))?.starts_with(root) {
        return Err(std::io::Error::other("the folder has left the volume"));
    }
    folder.set_permissions(root.metadata()?.permissions())
}

/// An empty folder or file to mount on. Nothing may be mounted there any more when it is made: it would be the volume's own
/// file that is opened for writing.
fn prepare(target: &Path, is_dir: bool) -> std::io::Result<()> {
    while mounts::unmount(target)? {}
    if is_dir {
        // Of the other kind at an earlier start.
        std::fs::remove_file(target).ok();
        return std::fs::create_dir_all(target);
    }
    std::fs::remove_dir(target).ok();
    if let Some(parent) = target.parent() {
        std::fs::create_dir_all(parent)?;
    }
    OpenOptions::new().write(true).create(true).truncate(false).open(target).map(|_| ())
}

#[cfg(test)]
mod tests {
    #[test]
    fn two_pods_may_create_the_same_folder() {
        let volume = tempfile::tempdir().unwrap();
        let root = volume.path().canonicalize().unwrap();
        for _pod in 0..2 {
            super::create_like(&root.join("shared"), &root).unwrap();
        }
        assert!(root.join("shared").is_dir());
    }
}
