//! Lets go of a network namespace that the runtime cannot remove.
//!
//! containerd keeps the namespace of a sandbox as a mount on a file below `/run/netns`. `ip netns add` may mount that
//! folder onto itself. Then containerd unmounts what it sees, the first mount stays hidden below, and the file is busy for
//! ever: containerd 1.6 answers each status, stop and removal of the sandbox with that error, and the pod cannot go.
//! In a mount namespace of our own the hidden mount can be reached. Once nothing is mounted on the file there, the kernel
//! lets it be removed, and detaches it everywhere else (`mount_namespaces(7)`, "Restrictions").

use std::io;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sched::{CloneFlags, unshare};
use tokio::sync::oneshot;
use tracing::{info, warn};

use super::Result;

/// Where containerd and CRI-O put them.
const FOLDERS: [&str; 2] = ["/run/netns/", "/var/run/netns/"];

/// True: the verb failed for a namespace that was busy and is gone now, and is worth another try.
pub async fn is_freed(outcome: &Result<()>) -> bool {
    let Some(path) = outcome.as_ref().err().and_then(|error| busy(&error.message)) else { return false };
    let (sender, outcome) = oneshot::channel();
    let file = path.clone();
    // A thread takes its mount namespace with it when it ends.
    std::thread::spawn(move || sender.send(detach(&file)));
    match outcome.await {
        Ok(Ok(())) => {
            info!(path = %path.display(), "a busy network namespace was detached");
            true
        }
        Ok(Err(error)) => {
            warn!(path = %path.display(), %error, "a busy network namespace was not detached");
            false
        }
        Err(_) => false,
    }
}

/// The file that `unlinkat /run/netns/cni-…: device or resource busy` names. Others than those of CNI are not ours.
fn busy(error: &str) -> Option<PathBuf> {
    let (before, _) = error.split_once(": device or resource busy")?;
    let path = before.rsplit(' ').next()?;
    let name = FOLDERS.iter().find_map(|folder| path.strip_prefix(folder))?.strip_prefix("cni-")?;
    let is_id = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-');
    is_id.then(|| PathBuf::from(path))
}

#[expect(clippy::disallowed_methods, reason = "it runs on a thread of its own")]
fn detach(file: &Path) -> io::Result<()> {
    unshare(CloneFlags::CLONE_NEWNS)?;
    let alone = MsFlags::MS_REC | MsFlags::MS_PRIVATE;
    mount(None::<&str>, "/", None::<&str>, alone, None::<&str>)?;
    let folder = file.parent().unwrap_or(Path::new("/"));
    loop {
        while unmounted(file)? {}
        match std::fs::remove_file(file) {
            // What is mounted on the folder hides another mount on the file.
            Err(error) if error.kind() == io::ErrorKind::ResourceBusy && unmounted(folder)? => {}
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            other => return other,
        }
    }
}

/// False: nothing is mounted there.
fn unmounted(path: &Path) -> io::Result<bool> {
    match umount2(path, MntFlags::MNT_DETACH) {
        Ok(()) => Ok(true),
        Err(Errno::EINVAL) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::volume::mounts_test::in_own_namespace;

    #[test]
    fn only_namespaces_of_cni_are_named() {
        let answer = |path: &str| {
            format!("failed to stop sandbox: remove netns: unlinkat {path}: device or resource busy")
        };
        let named = |path: &str| busy(&answer(path)) == Some(PathBuf::from(path));
        assert!(named("/run/netns/cni-1a2b-3c") && named("/var/run/netns/cni-00"));
        for path in ["/run/netns/mine", "/run/netns/cni-../x", "/run/netns/cni-", "/data/cni-1a"] {
            assert_eq!(busy(&answer(path)), None, "{path}");
        }
        assert_eq!(busy("unlinkat /run/netns/cni-1a: permission denied"), None);
    }

    #[test]
    fn a_hidden_mount_is_detached_and_its_neighbours_stay() {
        in_own_namespace(|folder| {
            let bind = |from: &Path, to: &Path| {
                mount(Some(from), to, None::<&str>, MsFlags::MS_BIND | MsFlags::MS_REC, None::<&str>)
                    .unwrap();
            };
            let [busy, other] = ["cni-1", "other"].map(|name| folder.join(name));
            for file in [&busy, &other] {
                fs::write(file, "").unwrap();
                bind(Path::new("/proc/thread-self/ns/net"), file);
            }
            // What `ip netns add` does, and then containerd.
            bind(folder, folder);
            assert!(unmounted(&busy).unwrap());
            assert_eq!(fs::remove_file(&busy).unwrap_err().kind(), io::ErrorKind::ResourceBusy);

            let file = busy.clone();
            std::thread::spawn(move || detach(&file)).join().unwrap().unwrap();
            assert!(!busy.exists());
            assert!(unmounted(&other).unwrap(), "still mounted here");
            assert!(unmounted(folder).unwrap() && unmounted(&other).unwrap(), "and below");
        });
    }
}
