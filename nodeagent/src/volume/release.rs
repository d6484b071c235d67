//! Tears a pod's volumes down, from its folder alone.

use std::io;
use std::path::Path;

use super::{Reason, Volumes, csi, empty_dir, entries, files};
use crate::host::mounts;
use crate::pod::paths::Paths;
use crate::remove_tree::remove_tree;

impl Volumes {
    /// Frees the volumes of a pod of which nothing runs. Its folder stays, with the containers' termination messages.
    pub async fn release(&self, uid: &str) -> Result<(), Reason> {
        self.tokens.forget(uid);
        let held = self.locks.hold(uid).await;
        self.meters.forget(uid);
        let (paths, owned) = (self.paths.clone(), uid.to_owned());
        if !held
            .blocking(move || paths.try_holds(&owned))
            .await
            .map_err(super::io("find", &self.paths.pod(uid)))?
        {
            return Ok(());
        }
        // A subPath would keep its volume's file system busy.
        let subpaths = self.paths.subpaths(uid);
        held.blocking(move || mounts::unmount_below(&subpaths).map_err(super::io("unmount", &subpaths)))
            .await?;
        csi::tear_down(self, uid, &held).await?;
        let (paths, uid) = (self.paths.clone(), uid.to_owned());
        held.blocking(move || clear(&paths, &uid).map_err(super::io("clear", &paths.pod(&uid)))).await
    }

    /// Unmounts and removes everything of a pod on this node but its logs. Blocks. CSI volumes need [`Volumes::release`] first.
    pub fn remove(&self, uid: &str) -> io::Result<()> {
        self.tokens.forget(uid);
        if !self.paths.try_holds(uid)? {
            return Ok(());
        }
        clear(&self.paths, uid)?;
        remove_tree(&self.paths.pod(uid))
    }
}

fn clear(paths: &Paths, uid: &str) -> io::Result<()> {
    if let Some(left) = entries(&paths.volumes(uid).join(csi::KIND))?.first() {
        return Err(io::Error::other(format!("the CSI driver has not released {}", left.display())));
    }
    mounts::unmount_below(&paths.pod(uid))?;
    entries(&paths.volumes(uid))?.iter().try_for_each(|kind| clear_kind(kind))
}

fn clear_kind(folder: &Path) -> io::Result<()> {
    if folder.ends_with(empty_dir::KIND) || files::KINDS.iter().any(|kind| folder.ends_with(kind)) {
        return remove_tree(folder);
    }
    entries(folder)?.iter().try_for_each(|point| mounts::remove_mount_point(point))
}
