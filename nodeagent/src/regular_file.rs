//! Reads and writes files that a container can replace, enlarge or lock.
//! Every function blocks.
//!
//! Promised: only a regular file is opened, so never a FIFO, a device or the target of a symbolic link. No call waits for
//! a lease that a container holds on the file (`fcntl(2)`), and no call reads more than its caller asks for.

#![expect(clippy::disallowed_methods, reason = "its functions run on blocking threads")]

use std::fs::{File, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use nix::fcntl::OFlag;

/// The end of a file.
pub struct Tail {
    pub bytes: Vec<u8>,
    /// The file has more before these bytes.
    pub is_cut: bool,
}

pub fn open(path: &Path) -> io::Result<File> {
    open_with(path, OpenOptions::new().read(true))
}

pub fn tail(path: &Path, max_bytes: usize) -> io::Result<Tail> {
    let mut file = open(path)?;
    let start = file.metadata()?.len().saturating_sub(max_bytes as u64);
    file.seek(SeekFrom::Start(start))?;
    let mut bytes = Vec::new();
    file.take(max_bytes as u64).read_to_end(&mut bytes)?;
    Ok(Tail { bytes, is_cut: start > 0 })
}

/// False also for a file that cannot be read.
pub fn has_content(path: &Path, content: &[u8]) -> bool {
    tail(path, content.len()).is_ok_and(|found| !found.is_cut && found.bytes == content)
}

/// Creates the file, or rewrites it in place, so that bind mounts of it show the new content.
pub fn overwrite(path: &Path, content: &[u8]) -> io::Result<File> {
    let mut file = match open_with(path, OpenOptions::new().write(true).truncate(true)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => File::create_new(path)?,
        opened => opened?,
    };
    file.write_all(content).map(|()| file)
}

fn open_with(path: &Path, options: &mut OpenOptions) -> io::Result<File> {
    // O_PATH has no effect on a FIFO or a device, and pins the file whose type is checked.
    let flags = (OFlag::O_PATH | OFlag::O_NOFOLLOW).bits();
    let pinned = OpenOptions::new().read(true).custom_flags(flags).open(path)?;
    if !pinned.metadata()?.is_file() {
        return Err(io::Error::other(format!("{} is not a regular file", path.display())));
    }
    options.custom_flags(OFlag::O_NONBLOCK.bits()).open(format!("/proc/self/fd/{}", pinned.as_raw_fd()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fifos_links_and_folders_are_not_opened() {
        let folder = tempfile::tempdir().unwrap();
        let [file, link, fifo] = ["file", "link", "fifo"].map(|name| folder.path().join(name));
        overwrite(&file, b"kept").unwrap();
        std::os::unix::fs::symlink(&file, &link).unwrap();
        nix::unistd::mkfifo(&fifo, nix::sys::stat::Mode::S_IRWXU).unwrap();
        for path in [&link, &fifo, folder.path()] {
            assert!(open(path).is_err() && overwrite(path, b"new").is_err(), "{}", path.display());
        }
        assert!(has_content(&file, b"kept") && !has_content(&file, b"ept"));
    }

    #[test]
    fn a_huge_file_is_not_read_whole() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file");
        overwrite(&path, b"text").unwrap().set_len(1 << 40).unwrap();
        assert_eq!(tail(&path, 3).unwrap().bytes, [0; 3]);
        assert!(!has_content(&path, b"text"));
    }
}
