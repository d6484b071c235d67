//! Removes a folder with everything in it, and nothing that is mounted there.
//!
//! `std::fs::remove_dir_all` walks into mounts: with one bind mount left below a pod's folder it would empty a folder of
//! the host. Here each folder must be on the same mount as the first one; the first other one is an error that names it,
//! and what is in it stays. Folders are entered by handle, so that none can be swapped for a link meanwhile.

#![expect(clippy::disallowed_methods, reason = "its functions run on blocking threads")]

use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use nix::fcntl::OFlag;

use crate::limits;

/// A folder that is not there is removed already; one that is itself a mount point is an error.
pub fn remove_tree(path: &Path) -> io::Result<()> {
    let folder = match open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        opened => opened?,
    };
    let mount = mount_id(&folder)?;
    if let Some(parent) = path.parent().filter(|parent| !parent.as_os_str().is_empty())
        && mount_id(&File::open(parent)?)? != mount
    {
        return Err(is_mounted(path));
    }
    let tree = Tree { root: handle(&folder), mount };
    // Folders that lay too deep were moved up here.
    while tree.empty(&folder, path, 0)? {}
    fs::remove_dir(path)
}

struct Tree {
    root: PathBuf,
    mount: String,
}

impl Tree {
    /// True: something was moved up to the root, which is to be emptied again.
    fn empty(&self, folder: &File, shown: &Path, depth: usize) -> io::Result<bool> {
        let mut moved = false;
        for entry in fs::read_dir(handle(folder))? {
            let entry = entry?;
            let (path, shown) = (entry.path(), shown.join(entry.file_name()));
            if !entry.file_type()?.is_dir() {
                fs::remove_file(&path)?;
                continue;
            }
            let inner = open(&path)?;
            if mount_id(&inner)? != self.mount {
                return Err(is_mounted(&shown));
            }
            if depth == limits::FOLDERS_OPEN {
                let name = format!("removed-{}", std::os::unix::fs::MetadataExt::ino(&inner.metadata()?));
                fs::rename(&path, self.root.join(name))?;
                moved = true;
                continue;
            }
            moved |= self.empty(&inner, &shown, depth + 1)?;
            fs::remove_dir(&path)?;
        }
        Ok(moved)
    }
}

fn open(path: &Path) -> io::Result<File> {
    OpenOptions::new().read(true).custom_flags((OFlag::O_DIRECTORY | OFlag::O_NOFOLLOW).bits()).open(path)
}

/// Leads to the folder that was opened, whatever its name leads to now.
fn handle(folder: &File) -> PathBuf {
    PathBuf::from(format!("/proc/self/fd/{}", folder.as_raw_fd()))
}

/// Two bind mounts of one file system differ in nothing else.
fn mount_id(folder: &File) -> io::Result<String> {
    let text = fs::read_to_string(format!("/proc/self/fdinfo/{}", folder.as_raw_fd()))?;
    let id = text.lines().find_map(|line| line.strip_prefix("mnt_id:"));
    id.map(|id| id.trim().to_owned()).ok_or_else(|| io::Error::other("the kernel names no mount of a folder"))
}

fn is_mounted(path: &Path) -> io::Error {
    let sentence = format!("{} is a mount point; what is mounted there was left as it is", path.display());
    io::Error::new(io::ErrorKind::ResourceBusy, sentence)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tree_of_any_depth_goes_and_links_are_not_followed() {
        let dir = tempfile::tempdir().unwrap();
        let (tree, kept) = (dir.path().join("tree"), dir.path().join("kept"));
        fs::create_dir(&kept).unwrap();
        fs::write(kept.join("file"), "").unwrap();
        let mut deep = tree.clone();
        for level in 0..3 * limits::FOLDERS_OPEN {
            deep.push("d");
            fs::create_dir_all(&deep).unwrap();
            fs::write(deep.join(format!("f{level}")), "").unwrap();
        }
        std::os::unix::fs::symlink(&kept, deep.join("link")).unwrap();
        remove_tree(&tree).unwrap();
        remove_tree(&tree).unwrap();
        assert!(!tree.exists() && kept.join("file").exists());
        std::os::unix::fs::symlink(&kept, &tree).unwrap();
        assert!(remove_tree(&tree).is_err() && kept.join("file").exists(), "a link is no folder");
    }
}
