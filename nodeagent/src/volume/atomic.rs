//! Writes a set of files so that a reader sees all of the old or all of the new.
//!
//! ```text
//! volume/key        -> ..data/key
//! volume/..data     -> ..2026_11_21_10_00_00.123456789
//! volume/..2026_…/key   (content)
//! ```
//! A new folder is filled first; renaming the new `..data` link over the old one is the moment of change. Programs watch
//! `..data` to learn of it. Source: the stock kubelet's AtomicWriter layout.

#![expect(clippy::disallowed_methods, reason = "its functions run on blocking threads")]

use std::collections::BTreeSet;
use std::io;
use std::os::unix::fs::{PermissionsExt, chown, symlink};
use std::path::{Path, PathBuf};

use jiff::Timestamp;

use super::payload::Files;
use crate::regular_file;
use crate::remove_tree::remove_tree;

const DATA: &str = "..data";
const DATA_NEW: &str = "..data_tmp";

/// True if anything changed. It also completes a write that was interrupted.
pub fn write(volume: &Path, files: &Files, group: Option<u32>) -> io::Result<bool> {
    let current = std::fs::read_link(volume.join(DATA)).ok();
    let is_current = current.as_ref().is_some_and(|current| holds_exactly(&volume.join(current), files));
    let swapped = if is_current { Ok(()) } else { swap(volume, files, group) };
    // Also after a failure: on a full disk, each attempt would leave a folder.
    let removed = remove_unused_folders(volume);
    swapped?;
    link_names(volume, files)?;
    remove_stale_names(volume, files)?;
    removed.map(|()| !is_current)
}

pub(super) fn is_filled(volume: &Path) -> io::Result<bool> {
    volume.join(DATA).try_exists()
}

fn swap(volume: &Path, files: &Files, group: Option<u32>) -> io::Result<()> {
    let folder = Timestamp::now().strftime("..%Y_%m_%d_%H_%M_%S.%9f").to_string();
    fill(&volume.join(&folder), files, group)?;
    let staged = volume.join(DATA_NEW);
    std::fs::remove_file(&staged).ok();
    symlink(&folder, &staged)?;
    std::fs::rename(&staged, volume.join(DATA))
}

fn remove_unused_folders(volume: &Path) -> io::Result<()> {
    let current = match std::fs::read_link(volume.join(DATA)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => PathBuf::new(),
        read => read?,
    };
    for entry in std::fs::read_dir(volume)? {
        let name = entry?.file_name();
        let is_ours = matches!(name.as_encoded_bytes(), [b'.', b'.', b'0'..=b'9', ..]);
        if is_ours && name != current.as_os_str() {
            // The next write tries again.
            remove_tree(&volume.join(name)).ok();
        }
    }
    Ok(())
}

fn fill(folder: &Path, files: &Files, group: Option<u32>) -> io::Result<()> {
    // A folder sorts before the folders in it.
    let folders: BTreeSet<_> = files.keys().flat_map(|path| Path::new(path).ancestors().skip(1)).collect();
    make_dir(folder, group)?;
    for inner in folders.into_iter().filter(|inner| !inner.as_os_str().is_empty()) {
        make_dir(&folder.join(inner), group)?;
    }
    for (path, file) in files {
        let target = folder.join(path);
        std::fs::write(&target, &file.content)?;
        chown(&target, file.owner, group)?;
        // Members of fsGroup may read what the owner may read.
        let mode = if group.is_some() { file.mode | 0o440 } else { file.mode };
        std::fs::set_permissions(&target, std::fs::Permissions::from_mode(mode))?;
    }
    Ok(())
}

/// The mode does not depend on the agent's umask.
fn make_dir(folder: &Path, group: Option<u32>) -> io::Result<()> {
    std::fs::create_dir(folder)?;
    chown(folder, None, group)?;
    let mode = if group.is_some() { 0o2755 } else { 0o755 };
    std::fs::set_permissions(folder, std::fs::Permissions::from_mode(mode))
}

fn holds_exactly(folder: &Path, files: &Files) -> bool {
    let mut found = BTreeSet::new();
    list(folder, "", &mut found);
    found.len() == files.len()
        && files.iter().all(|(path, file)| {
            found.contains(path) && regular_file::has_content(&folder.join(path), &file.content)
        })
}

fn list(folder: &Path, prefix: &str, found: &mut BTreeSet<String>) {
    for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
        let path = format!("{prefix}{}", entry.file_name().to_string_lossy());
        match entry.file_type() {
            Ok(kind) if kind.is_dir() => list(&entry.path(), &format!("{path}/"), found),
            Ok(_) | Err(_) => drop(found.insert(path)),
        }
    }
}

/// First path components, which are the names that a reader sees.
fn names(files: &Files) -> BTreeSet<&str> {
    files.keys().filter_map(|path| path.split('/').next()).collect()
}

/// A mount point, or the folder that was made for a subPath, keeps its name.
fn link_names(volume: &Path, files: &Files) -> io::Result<()> {
    for name in names(files) {
        match symlink(Path::new(DATA).join(name), volume.join(name)) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            linked => linked?,
        }
    }
    Ok(())
}

/// Removes only links: without its mount point, a container would lose the volume that is mounted there.
fn remove_stale_names(volume: &Path, files: &Files) -> io::Result<()> {
    let names = names(files);
    for entry in std::fs::read_dir(volume)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if entry.file_type()?.is_symlink() && !name.starts_with("..") && !names.contains(name.as_str()) {
            std::fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::volume::payload::File;

    fn files(pairs: &[(&str, &str)]) -> Files {
        let file = |content: &str| File { content: content.as_bytes().to_vec(), mode: 0o644, owner: None };
        pairs.iter().map(|(path, content)| ((*path).to_owned(), file(content))).collect()
    }

    #[test]
    fn a_change_swaps_the_link_and_drops_stale_names() {
        let volume = tempfile::tempdir().unwrap();
        let path = volume.path();
        assert!(write(path, &files(&[("a", "1"), ("dir/b", "2")]), None).unwrap());
        let first = std::fs::read_link(path.join(DATA)).unwrap();
        assert_eq!(std::fs::read_to_string(path.join("dir/b")).unwrap(), "2");

        assert!(!write(path, &files(&[("a", "1"), ("dir/b", "2")]), None).unwrap(), "same: untouched");
        assert_eq!(std::fs::read_link(path.join(DATA)).unwrap(), first);

        assert!(write(path, &files(&[("a", "3")]), None).unwrap());
        assert_ne!(std::fs::read_link(path.join(DATA)).unwrap(), first);
        assert_eq!(std::fs::read_to_string(path.join("a")).unwrap(), "3");
        assert!(!path.join("dir").exists() && !path.join(&first).exists());
    }

    #[test]
    fn failed_and_interrupted_writes_leave_nothing() {
        let volume = tempfile::tempdir().unwrap();
        let path = volume.path();
        let count = || path.read_dir().unwrap().count();
        write(path, &files(&[("a", "1")]), None).unwrap();
        write(path, &files(&[("b", "a file"), ("b/c", "and a folder")]), None).unwrap_err();
        assert_eq!((count(), std::fs::read_to_string(path.join("a")).unwrap()), (3, "1".to_owned()));

        swap(path, &files(&[("b", "2")]), None).unwrap();
        write(path, &files(&[("b", "2")]), None).unwrap();
        assert_eq!((count(), std::fs::read_to_string(path.join("b")).unwrap()), (3, "2".to_owned()));
    }

    #[test]
    fn mount_points_outlive_an_update() {
        let volume = tempfile::tempdir().unwrap();
        let path = volume.path();
        std::fs::create_dir(path.join("folder")).unwrap();
        std::fs::write(path.join("file"), "").unwrap();
        for pairs in [[("a", "1")], [("folder", "2")]] {
            assert!(write(path, &files(&pairs), None).unwrap());
            assert!(path.join("folder").is_dir() && path.join("file").is_file());
        }
    }
}
