//! Mounts of the host beside those of a pod, in a mount namespace of the test's own.

use std::fs;
use std::path::Path;

use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};

use super::sub_path;
use crate::host::mounts;
use crate::remove_tree::remove_tree;

/// Runs `work` where nothing that it mounts is seen outside. On a thread of its own, which takes the namespace with it.
pub(crate) fn in_own_namespace(work: impl FnOnce(&Path) + Send + 'static) {
    let worker = std::thread::spawn(move || {
        unshare(CloneFlags::CLONE_NEWNS).expect("this test needs root: it makes a mount namespace");
        set(Path::new("/"), MsFlags::MS_REC | MsFlags::MS_PRIVATE);
        let folder = tempfile::tempdir().unwrap();
        work(folder.path());
        mounts::unmount_below(folder.path()).unwrap();
    });
    worker.join().unwrap();
}

fn set(path: &Path, propagation: MsFlags) {
    mount(None::<&str>, path, None::<&str>, propagation, None::<&str>).unwrap();
}

/// A file system of the host, as systemd mounts them: joined to its bind mounts. It holds `file`.
fn disk(path: &Path) {
    fs::create_dir_all(path).unwrap();
    mount(Some("disk"), path, Some("tmpfs"), MsFlags::empty(), None::<&str>).unwrap();
    set(path, MsFlags::MS_SHARED);
    fs::write(path.join("file"), "kept").unwrap();
}

fn is_whole(path: &Path) -> bool {
    fs::read_to_string(path.join("file")).is_ok_and(|text| text == "kept")
}

#[test]
fn file_systems_of_the_host_outlive_every_bind_mount_of_them() {
    in_own_namespace(|folder| {
        let (host, pod) = (folder.join("host"), folder.join("pod"));
        disk(&host);
        disk(&host.join("data"));
        let target = pod.join("volume-subpaths/data/main/0");
        sub_path::bind(folder, "host", &target).unwrap();
        assert!(is_whole(&target) && !is_whole(&target.join("data")), "one file system and no more");
        // Joined to its source, so that it comes up below the target, too.
        disk(&host.join("late"));
        assert!(is_whole(&target.join("late")));
        // The container starts again.
        sub_path::bind(folder, "host", &target).unwrap();
        assert!(is_whole(&target) && is_whole(&host.join("late")));
        // As agents up to 2e134a4 mounted it.
        let old = pod.join("volume-subpaths/data/main/1");
        fs::create_dir(&old).unwrap();
        let with_all = MsFlags::MS_BIND | MsFlags::MS_REC;
        mount(Some(&host), &old, None::<&str>, with_all, None::<&str>).unwrap();
        assert!(is_whole(&old.join("data")));

        assert!(remove_tree(&pod).unwrap_err().to_string().contains("is a mount point"));
        mounts::unmount_below(&pod).unwrap();
        remove_tree(&pod).unwrap();
        for path in [&host, &host.join("data"), &host.join("late")] {
            assert!(is_whole(path), "{}", path.display());
        }
        assert!(remove_tree(&host).is_err() && is_whole(&host), "a mount point itself");
    });
}

#[test]
fn files_pipes_and_sockets_are_bound_as_they_are() {
    in_own_namespace(|folder| {
        let volume = folder.join("volume");
        fs::create_dir(&volume).unwrap();
        fs::write(volume.join("file"), "kept").unwrap();
        let _socket = std::os::unix::net::UnixListener::bind(volume.join("socket")).unwrap();
        nix::unistd::mkfifo(&volume.join("pipe"), nix::sys::stat::Mode::S_IRWXU).unwrap();
        let target = folder.join("pod/0");
        for sub in ["file", "file", "socket", "pipe", "new/folder", "file"] {
            sub_path::bind(&volume, sub, &target).unwrap();
            assert_eq!(target.is_dir(), sub == "new/folder", "{sub}");
            assert!(is_whole(&volume), "after {sub}");
        }
        mounts::unmount_below(&folder.join("pod")).unwrap();
        assert!(is_whole(&volume));
    });
}

#[test]
fn a_sub_path_to_a_name_that_is_not_utf_8_breaks_no_other_mount() {
    use std::os::unix::ffi::OsStrExt;
    in_own_namespace(|folder| {
        let (volume, other) = (folder.join("volume"), folder.join("other pod"));
        let odd = volume.join(std::ffi::OsStr::from_bytes(b"\xff"));
        [&odd, &other].into_iter().try_for_each(fs::create_dir_all).unwrap();
        std::os::unix::fs::symlink(&odd, volume.join("link")).unwrap();
        sub_path::bind(&volume, "link", &folder.join("pod/0")).unwrap();
        mounts::tmpfs(&other, None).unwrap();
        assert!(mounts::is_mount_point(&other).unwrap());
    });
}
