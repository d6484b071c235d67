//! Protects the files that a directory held before it became a data directory, where their names collide with Balsa's.
//!
//! A user may provide static pods or a CA that way, so the contents of folders stay in place until a wipe.

#![expect(clippy::disallowed_methods, reason = "runs while no component does")]

use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::DirBuilderExt;
use std::path::PathBuf;

use anyhow::{Context, Result};

use crate::layout::Layout;
use crate::presence::{exists, if_found};

/// Runs before the first write. It sets aside what a start would overwrite, and lists what a wipe would delete.
pub fn record(layout: &Layout) -> Result<()> {
    if exists(&layout.lock_file())? || layout.is_ours() {
        return Ok(());
    }
    // The installer puts its images into the runtime's folder.
    let is_users = |path: &PathBuf| *path != layout.runtime_dir() && !path.ends_with("lost+found");
    let mut list = Vec::new();
    for folder in layout.wiped_dirs() {
        let failed = || format!("list {}", folder.display());
        for entry in if_found(fs::read_dir(&folder)).with_context(failed)?.into_iter().flatten() {
            let path = entry.with_context(failed)?.path();
            if is_users(&path) {
                list.extend(path.strip_prefix(&layout.data_dir)?.as_os_str().as_bytes());
                list.push(0);
            }
        }
    }
    if !list.is_empty() {
        let file = layout.preexisting_file();
        balsa_base::atomic_file::write(&file, &list, 0o600)
            .with_context(|| format!("write {}", file.display()))?;
    }
    set_aside(layout, &[layout.kubeconfig(), layout.report_file(), layout.applied_file()])
}

/// Moves the listed files out of the way of a wipe.
pub fn rescue(layout: &Layout) -> Result<()> {
    let file = layout.preexisting_file();
    let list = if_found(fs::read(&file)).with_context(|| format!("read {}", file.display()))?;
    let Some(list) = list else { return Ok(()) };
    let names = list.split(|byte| *byte == 0).filter(|name| !name.is_empty());
    let paths: Vec<_> = names.map(|name| layout.data_dir.join(OsStr::from_bytes(name))).collect();
    set_aside(layout, &paths)?;
    fs::remove_file(&file).with_context(|| format!("remove {}", file.display()))
}

fn set_aside(layout: &Layout, paths: &[PathBuf]) -> Result<()> {
    let folder = layout.new_set_aside_dir();
    for path in paths {
        let failed =
            || format!("{} is not Balsa's, and cannot be set aside; move it yourself", path.display());
        if if_found(path.symlink_metadata()).with_context(failed)?.is_none() {
            continue;
        }
        let target = folder.join(path.strip_prefix(&layout.data_dir)?);
        let parent = target.parent().unwrap_or(&folder);
        fs::DirBuilder::new().recursive(true).mode(0o700).create(parent).with_context(failed)?;
        fs::rename(path, &target).with_context(failed)?;
        eprintln!("{} was there before Balsa, and is kept as {}", path.display(), target.display());
    }
    Ok(())
}
