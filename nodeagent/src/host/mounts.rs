//! tmpfs and bind mounts below a pod's folder, and taking them down.
//!
//! Invariant: taking a mount down changes nothing outside of that folder. A bind mount of a shared file system stays
//! joined to its source: what is mounted below the one appears below the other, and an unmount of the whole tree unmounts
//! it at the source, too. So a mount is cut off from its source before it is unmounted (`mount_namespaces(7)`).

#![expect(clippy::disallowed_methods, reason = "its functions run on blocking threads")]

use std::ffi::OsString;
use std::io;
use std::os::unix::ffi::OsStringExt;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::mount::{MntFlags, MsFlags, mount, umount2};

/// Mounts once; `size_bytes` none: the kernel's default of half the memory.
pub fn tmpfs(path: &Path, size_bytes: Option<i64>) -> io::Result<()> {
    tmpfs_for_group(path, size_bytes, None)
}

/// New files inherit `group`. A tmpfs that is mounted already keeps its size, owner and mode.
pub(crate) fn tmpfs_for_group(path: &Path, size_bytes: Option<i64>, group: Option<u32>) -> io::Result<()> {
    if is_mount_point(path)? {
        return Ok(());
    }
    let size = size_bytes.map(|size| format!("size={size},")).unwrap_or_default();
    let options = size + &group.map(|group| format!("gid={group},mode=3777,")).unwrap_or_default();
    let flags = MsFlags::MS_NODEV | MsFlags::MS_NOSUID;
    let with = |options: &str| mount(Some("tmpfs"), path, Some("tmpfs"), flags, Some(options));
    // Secrets must not reach the swap space. Kernels before 6.4 refuse the option.
    Ok(with(&format!("{options}noswap")).or_else(|_| with(options.trim_end_matches(',')))?)
}

/// One file system: what is mounted below `source` stays there.
pub fn bind(source: &Path, target: &Path) -> io::Result<()> {
    Ok(mount(Some(source), target, None::<&str>, MsFlags::MS_BIND, None::<&str>)?)
}

/// Takes the topmost mount off `path`, with what is mounted below it, in this place alone. False: nothing is mounted there.
pub fn unmount(path: &Path) -> io::Result<bool> {
    let cut_off = MsFlags::MS_REC | MsFlags::MS_PRIVATE;
    match mount(None::<&str>, path, None::<&str>, cut_off, None::<&str>) {
        Ok(()) => {}
        Err(Errno::EINVAL | Errno::ENOENT) => return Ok(false),
        Err(error) => return Err(error.into()),
    }
    umount2(path, MntFlags::MNT_DETACH | MntFlags::UMOUNT_NOFOLLOW)?;
    Ok(true)
}

pub fn is_mount_point(path: &Path) -> io::Result<bool> {
    // The kernel lists paths without links. The last part is not resolved, because a dead server would hang the call.
    let (Some(parent), Some(name)) = (path.parent(), path.file_name()) else { return Ok(false) };
    let Some(parent) = resolved(parent)? else { return Ok(false) };
    Ok(mount_points()?.contains(&parent.join(name)))
}

/// `None`: there is no such folder.
fn resolved(folder: &Path) -> io::Result<Option<PathBuf>> {
    match folder.canonicalize() {
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => {
            Ok(None)
        }
        found => found.map(Some),
    }
}

pub(crate) fn has_mounts_below(folder: &Path) -> io::Result<bool> {
    let Some(folder) = &resolved(folder)? else { return Ok(false) };
    Ok(mount_points()?.iter().any(|point| point != folder && point.starts_with(folder)))
}

/// Everything that is mounted inside of `folder`; the folder itself may be somebody's own mount.
pub fn unmount_below(folder: &Path) -> io::Result<()> {
    let Some(folder) = &resolved(folder)? else { return Ok(()) };
    let mut points = mount_points()?;
    points.retain(|point| point != folder && point.starts_with(folder));
    points.sort();
    let mut taken: Option<&PathBuf> = None;
    for point in &points {
        // Went with the one above it.
        if taken.is_some_and(|taken| point != taken && point.starts_with(taken)) {
            continue;
        }
        unmount(point)?;
        taken = Some(point);
    }
    Ok(())
}

/// Removes the folder or file that a volume was mounted on. Fails if it is still mounted or holds data.
pub(crate) fn remove_mount_point(path: &Path) -> io::Result<()> {
    let removed = path.symlink_metadata().and_then(|found| match found.is_dir() {
        true => std::fs::remove_dir(path),
        false if found.is_file() && found.len() > 0 => Err(io::Error::other("the file is not empty")),
        false => std::fs::remove_file(path),
    });
    match removed {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            let sentence = format!(
                "{} may hold a volume's data and stays; unmount or empty it: {error}",
                path.display()
            );
            Err(io::Error::new(error.kind(), sentence))
        }
        Ok(()) | Err(_) => Ok(()),
    }
}

/// Of this thread's mount namespace; a path is named once for each mount on it.
fn mount_points() -> io::Result<Vec<PathBuf>> {
    // Not UTF-8: the table also names the source of each subPath, and a container chooses that name.
    let table = std::fs::read("/proc/thread-self/mountinfo")?;
    let lines = table.split(|byte| *byte == b'\n');
    Ok(lines.filter_map(|line| line.split(|byte| *byte == b' ').nth(4)).map(unescape).collect())
}

/// The kernel writes space, tab, newline and backslash as `\040` and so on.
fn unescape(raw: &[u8]) -> PathBuf {
    let mut out = Vec::new();
    let mut at = 0;
    while at < raw.len() {
        let octal = (raw[at] == b'\\').then(|| raw.get(at + 1..at + 4)).flatten();
        match octal.and_then(|digits| u8::from_str_radix(str::from_utf8(digits).ok()?, 8).ok()) {
            Some(byte) => {
                out.push(byte);
                at += 4;
            }
            None => {
                out.push(raw[at]);
                at += 1;
            }
        }
    }
    OsString::from_vec(out).into()
}
