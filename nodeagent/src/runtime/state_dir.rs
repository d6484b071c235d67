//! Keeps containerd's `state` in `/run`, so that a reboot clears it and containerd waits for no dead shim.
//!
//! The folder in `/run` is mounted at the path that release 0.1 uses. Shims remember that path, so containers outlive
//! an upgrade and a rollback. A state on disk moves only while no container uses it.

#![expect(clippy::disallowed_methods, reason = "its functions run on blocking threads")]

use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};

use nix::mount::{MsFlags, mount};
use sha2::{Digest, Sha256};
use tracing::warn;

use super::shims;
use crate::blocking;
use crate::host::mounts;
use crate::remove_tree::remove_tree;

/// Its methods are for times when containerd does not run.
pub struct StateDir {
    pub path: PathBuf,
    /// Identifies the shims.
    pub socket: PathBuf,
}

impl StateDir {
    pub async fn attach(self) {
        if let Err(error) = blocking::run(move || self.try_attach()).await {
            warn!(%error, "the state of containerd stays on disk, which slows the start after a reboot");
        }
    }

    /// For `balsa down`, which leaves no container.
    pub async fn discard(self) {
        if let Err(error) = blocking::run(move || self.try_discard()).await {
            warn!(%error, "the state of containerd stays in /run");
        }
    }

    /// Does nothing while containers run.
    pub async fn release(self) {
        if let Err(error) = blocking::run(move || self.try_release()).await {
            warn!(%error, "the state of containerd stays in /run");
        }
    }

    fn try_attach(&self) -> io::Result<()> {
        if self.path.is_symlink() || mounts::is_mount_point(&self.path)? || self.is_used()? {
            return Ok(());
        }
        for folder in [&self.path, &self.in_run()] {
            remove_tree(folder)?;
            DirBuilder::new().recursive(true).mode(0o711).create(folder)?;
        }
        mounts::bind(&self.in_run(), &self.path)?;
        // In a peer group of its own, the mounts of containers do not appear a second time in /run.
        for propagation in [MsFlags::MS_PRIVATE, MsFlags::MS_SHARED] {
            mount(None::<&str>, &self.path, None::<&str>, propagation, None::<&str>)?;
        }
        Ok(())
    }

    fn try_release(&self) -> io::Result<()> {
        if self.is_used()? { Ok(()) } else { self.try_discard() }
    }

    fn try_discard(&self) -> io::Result<()> {
        let identity = |path: &Path| fs::metadata(path).ok().map(|it| (it.dev(), it.ino()));
        if identity(&self.path) != identity(&self.in_run()) {
            return Ok(());
        }
        mounts::unmount(&self.path)?;
        remove_tree(&self.in_run())
    }

    fn is_used(&self) -> io::Result<bool> {
        Ok(mounts::has_mounts_below(&self.path)? || shims::any_runs(&self.socket)?)
    }

    /// Several nodes may share a machine, and a link may give one node several paths.
    fn in_run(&self) -> PathBuf {
        let parent = self.path.parent().and_then(|parent| parent.canonicalize().ok());
        let digest = Sha256::digest(parent.as_ref().unwrap_or(&self.path).as_os_str().as_encoded_bytes());
        let number = digest.iter().take(8).fold(0, |number, byte| number << 8 | u64::from(*byte));
        format!("/run/balsa-containerd-{number:016x}").into()
    }
}

#[cfg(test)]
mod tests {
    use nix::sched::{CloneFlags, unshare};

    use super::*;

    #[test]
    fn the_state_moves_and_goes_only_while_no_container_uses_it() {
        unshare(CloneFlags::CLONE_NEWNS).expect("this test needs root");
        mount(None::<&str>, "/", None::<&str>, MsFlags::MS_REC | MsFlags::MS_PRIVATE, None::<&str>).unwrap();
        mount(Some("run"), "/run", Some("tmpfs"), MsFlags::empty(), None::<&str>).unwrap();
        let state = StateDir { path: "/run/disk/state".into(), socket: "/run/disk/socket".into() };
        let rootfs = state.path.join("rootfs");
        let steps: [fn(&StateDir) -> io::Result<()>; 2] = [StateDir::try_attach, StateDir::try_release];
        for (step, was_in_run) in steps.into_iter().zip([false, true]) {
            fs::create_dir_all(&rootfs).unwrap();
            mounts::tmpfs(&rootfs, None).unwrap();
            step(&state).unwrap();
            assert_eq!((rootfs.exists(), state.in_run().join("rootfs").exists()), (true, was_in_run));
            mounts::unmount(&rootfs).unwrap();
            step(&state).unwrap();
            assert_eq!((rootfs.exists(), state.in_run().exists()), (false, !was_in_run));
        }
    }
}
