//! Opens the files of `/logs/`. A pod that mounts `/var/log` can put links there, so nothing outside of it is served.

#![expect(clippy::disallowed_methods, reason = "its functions run on blocking threads")]

use std::collections::BTreeSet;
use std::fs::{File, OpenOptions};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use nix::fcntl::OFlag;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};

use crate::limits;

pub(super) const ROOT: &str = "/var/log";
/// What is left is safe in a URL and in HTML.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'.').remove(b'-').remove(b'_');

pub(super) enum Entry {
    File(File),
    /// A page of links.
    Directory(String),
}

pub(super) fn open(root: &Path, path: &str) -> io::Result<Entry> {
    let pinned = OpenOptions::new().read(true).custom_flags(OFlag::O_PATH.bits()).open(root.join(path))?;
    let (handle, found) =
        (PathBuf::from(format!("/proc/self/fd/{}", pinned.as_raw_fd())), pinned.metadata()?);
    if !std::fs::read_link(&handle)?.starts_with(root.canonicalize()?) || !(found.is_file() || found.is_dir())
    {
        return Err(io::ErrorKind::NotFound.into());
    }
    if found.is_file() { File::open(handle).map(Entry::File) } else { listing(&handle).map(Entry::Directory) }
}

fn listing(directory: &Path) -> io::Result<String> {
    let mut links = BTreeSet::new();
    for entry in std::fs::read_dir(directory)? {
        if links.len() == limits::LISTED_LOG_FILES {
            return Err(io::Error::other("the directory has too many files to list: ask for one by name"));
        }
        let entry = entry?;
        let slash = if entry.file_type()?.is_dir() { "/" } else { "" };
        let name = format!("{}{slash}", percent_encode(entry.file_name().as_encoded_bytes(), ESCAPED));
        links.insert(format!("<a href=\"{name}\">{name}</a>\n"));
    }
    Ok(format!("<pre>\n{}</pre>\n", String::from_iter(links)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_regular_files_below_the_root_are_served() {
        let folder = tempfile::tempdir().unwrap();
        let (root, secret) = (folder.path().join("log"), folder.path().join("secret"));
        std::fs::create_dir_all(root.join("pods")).unwrap();
        std::fs::write(root.join("pods/<a>.log"), "line").unwrap();
        std::fs::write(&secret, "").unwrap();
        std::os::unix::fs::symlink(root.join("pods/<a>.log"), root.join("inside")).unwrap();
        std::os::unix::fs::symlink(folder.path(), root.join("outside")).unwrap();
        nix::unistd::mkfifo(&root.join("pipe"), nix::sys::stat::Mode::S_IRWXU).unwrap();
        let read = |path: &str| match open(&root, path).ok()? {
            Entry::File(file) => io::read_to_string(file).ok(),
            Entry::Directory(page) => Some(page),
        };
        assert_eq!(read("inside").unwrap(), "line");
        assert_eq!(read("pods").unwrap(), "<pre>\n<a href=\"%3Ca%3E.log\">%3Ca%3E.log</a>\n</pre>\n");
        for path in ["outside", "outside/secret", "../secret", secret.to_str().unwrap(), "pipe"] {
            assert_eq!(read(path), None, "{path}");
        }
    }
}
