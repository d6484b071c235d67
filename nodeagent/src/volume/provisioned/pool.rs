//! The folder of provisioned volumes. Every function blocks.
//!
//! ```text
//! local-volumes/NAME/made-by-balsa    the proof that the folder is ours: made first, removed last, never seen by a pod
//! local-volumes/NAME/data/            the volume
//! ```

use std::fs::{self, DirBuilder, File, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::PathBuf;

use nix::sys::statvfs::statvfs;

use crate::pod::paths::Paths;
use crate::remove_tree::remove_tree;
use crate::volume::{entries, local, mounts};

const PROOF: &str = "made-by-balsa";

pub struct Pool {
    pub root: PathBuf,
    paths: Paths,
}

impl Pool {
    pub fn new(paths: &Paths) -> Self {
        Self { root: paths.root_dir.join("local-volumes"), paths: paths.clone() }
    }

    pub fn size_bytes(&self) -> u64 {
        let disk = statvfs(&self.root).or_else(|_| statvfs(&self.paths.root_dir));
        disk.map_or(0, |disk| disk.blocks().saturating_mul(disk.fragment_size()))
    }

    pub fn data(&self, name: &str) -> PathBuf {
        self.root.join(name).join("data")
    }

    pub fn create(&self, name: &str) -> io::Result<()> {
        if self.data(name).exists() {
            return Ok(());
        }
        let folder = self.own_folder(name)?;
        DirBuilder::new().recursive(true).mode(0o700).create(&folder)?;
        File::create(folder.join(PROOF))?;
        // The volume appears with its mode or not at all.
        let new = folder.join("new");
        fs::create_dir_all(&new)?;
        fs::set_permissions(&new, Permissions::from_mode(0o777))?;
        fs::rename(new, self.data(name))?;
        [&folder, &self.root].into_iter().try_for_each(|folder| File::open(folder)?.sync_all())
    }

    pub fn delete(&self, name: &str) -> io::Result<()> {
        let folder = self.own_folder(name)?;
        if let Some(uid) =
            self.paths.pod_uids().iter().find(|uid| self.paths.volume(uid, local::KIND, name).exists())
        {
            return Err(io::Error::other(format!("the pod with uid {uid} still uses the volume")));
        }
        remove_tree(&self.data(name))?;
        [folder.join("new"), folder.join(PROOF), folder]
            .iter()
            .try_for_each(|empty| mounts::remove_mount_point(empty))
    }

    /// A folder that is missing, empty, or has the proof.
    fn own_folder(&self, name: &str) -> io::Result<PathBuf> {
        let folder = self.root.join(name);
        let is_plain = name.starts_with("pvc-") && !name.contains('/') && !folder.is_symlink();
        if is_plain && (folder.join(PROOF).is_file() || entries(&folder)?.is_empty()) {
            return Ok(folder);
        }
        Err(io::Error::other(format!("{} was not made by this node: move it away by hand", folder.display())))
    }
}
