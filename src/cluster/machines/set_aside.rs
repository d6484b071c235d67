//! Moves data that a machine must no longer use into `set-aside-TIME/`. It may be the last copy, so nothing deletes it.

#![expect(clippy::disallowed_methods, reason = "runs while no store serves on this machine")]

use std::fs;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use crate::host::layout::Layout;
use crate::host::presence::exists;

/// Moves store, certificates and state, and leaves the node with its containers. Returns `None` if there are none.
pub fn all(layout: &Layout) -> Result<Option<PathBuf>> {
    if !(exists(&layout.machine_file())?
        || exists(&layout.member_dir())?
        || exists(&layout.pki_file("ca.crt"))?)
    {
        return Ok(None);
    }
    let folder = create_folder(layout)?;
    // The state goes first, so that an interruption leaves no machine that would start without its store.
    for path in [layout.kubeconfig(), layout.machine_file(), layout.pki_dir()] {
        if exists(&path)? {
            rename(&path, &folder.join(path.file_name().unwrap_or_default()))?;
            crate::host::step::reached(&format!("{} set aside", path.display()));
        }
    }
    move_store(layout, &folder)?;
    Ok(Some(folder))
}

pub fn store(layout: &Layout) -> Result<()> {
    if exists(&layout.member_dir())? {
        move_store(layout, &create_folder(layout)?)?;
    }
    Ok(())
}

/// A store on a disk of its own, mounted or linked, is set aside on that disk.
fn move_store(layout: &Layout, folder: &Path) -> Result<()> {
    if !exists(&layout.member_dir())? {
        return Ok(());
    }
    let (store, mut target) = (layout.store_dir(), folder.join("store"));
    if store.is_symlink() || fs::rename(&store, &target).is_err() {
        target = store.join(folder.file_name().unwrap_or_default());
        fs::create_dir(&target).with_context(|| format!("create {}", target.display()))?;
        rename(&layout.member_dir(), &target.join("member"))?;
    }
    println!("the former store of this machine is kept in {}", target.display());
    Ok(())
}

fn create_folder(layout: &Layout) -> Result<PathBuf> {
    let folder = layout.new_set_aside_dir();
    fs::DirBuilder::new()
        .mode(0o700)
        .create(&folder)
        .with_context(|| format!("create {}", folder.display()))?;
    Ok(folder)
}

fn rename(from: &Path, to: &Path) -> Result<()> {
    fs::rename(from, to).with_context(|| format!("move {} to {}", from.display(), to.display()))
}
