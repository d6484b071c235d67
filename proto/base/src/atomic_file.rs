//! Replaces a file so that readers, and the disk after a power cut, have either the old or the new content.
//!
//! The content goes to a draft in the same directory, which has its final mode from the start. The draft is synced and renamed, and
//! then the directory is synced. The directory must exist. A device, pipe or socket is never replaced.

#![expect(clippy::disallowed_methods, reason = "async code calls the `_async` functions")]

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

/// Only the owner may read the file.
pub const PRIVATE: u32 = 0o600;
pub const PUBLIC: u32 = 0o644;

/// Blocks. The draft is hidden and has a random name, so several writers may race.
pub fn write(path: &Path, content: &[u8], mode: u32) -> io::Result<()> {
    write_via(&path.with_file_name(format!(".balsa-{:016x}.tmp", rand::random::<u64>())), path, content, mode)
}

/// Like [`write`], for a directory with one writer that must know the name of every file in it.
pub fn write_via(draft: &Path, path: &Path, content: &[u8], mode: u32) -> io::Result<()> {
    // The draft of a killed process may have another mode.
    match fs::remove_file(draft) {
        Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let mut file = File::options().write(true).create_new(true).mode(mode).open(draft)?;
    let written = file.write_all(content).and_then(|()| file.sync_all()).and_then(|()| rename(draft, path));
    written.inspect_err(|_| drop(fs::remove_file(draft)))
}

/// Blocks. Puts a draft in place that the caller has written and flushed, such as a download.
pub fn commit(draft: &Path, path: &Path) -> io::Result<()> {
    File::open(draft)?.sync_all()?;
    rename(draft, path)
}

pub async fn write_async(path: &Path, content: &[u8], mode: u32) -> io::Result<()> {
    let (path, content) = (path.to_owned(), content.to_owned());
    crate::task::spawn_blocking(move || write(&path, &content, mode)).await?
}

pub async fn commit_async(draft: &Path, path: &Path) -> io::Result<()> {
    let (draft, path) = (draft.to_owned(), path.to_owned());
    crate::task::spawn_blocking(move || commit(&draft, &path)).await?
}

/// Blocks. Fails if the path leads to something other than a regular file.
pub fn check_replaceable(path: &Path) -> io::Result<()> {
    match fs::metadata(path) {
        Ok(found) if found.is_dir() => Err(ErrorKind::IsADirectory.into()),
        Ok(found) if !found.is_file() => Err(io::Error::other("it is a device, pipe or socket: name a file")),
        // The rename reports any other obstacle.
        _ => Ok(()),
    }
}

fn rename(draft: &Path, path: &Path) -> io::Result<()> {
    check_replaceable(path)?;
    fs::rename(draft, path)?;
    File::open(path.with_file_name("."))?.sync_all()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt, symlink};

    use super::*;

    #[test]
    fn a_leftover_draft_is_neither_followed_nor_reused() {
        let folder = tempfile::tempdir().unwrap();
        let [draft, key, other] = ["draft", "key", "other"].map(|name| folder.path().join(name));
        write(&other, b"other", PUBLIC).unwrap();
        write(&key, b"old", PUBLIC).unwrap();
        symlink(&other, &draft).unwrap();
        write_via(&draft, &key, b"new", PRIVATE).unwrap();
        assert_eq!([&key, &other].map(|path| fs::read_to_string(path).unwrap()), ["new", "other"]);
        assert_eq!(fs::metadata(&key).unwrap().permissions().mode() & 0o777, PRIVATE);
    }

    #[test]
    fn a_socket_and_a_link_to_a_device_are_kept() {
        let folder = tempfile::tempdir().unwrap();
        let [socket, link] = ["socket", "link"].map(|name| folder.path().join(name));
        let _listener = std::os::unix::net::UnixListener::bind(&socket).unwrap();
        symlink("/dev/null", &link).unwrap();
        for path in [&socket, &link] {
            write(path, b"new", PUBLIC).unwrap_err();
            assert!(!path.symlink_metadata().unwrap().is_file());
        }
    }

    #[test]
    fn a_failed_write_leaves_no_draft() {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("taken")).unwrap();
        write(&folder.path().join("taken"), b"new", PUBLIC).unwrap_err();
        assert_eq!(fs::read_dir(&folder).unwrap().count(), 1);
    }
}
