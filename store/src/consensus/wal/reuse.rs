//! Keeps purged segments as files for later ones.
//!
//! Freeing a segment can hold up every sync on a disk that discards, for over 100 ms (docs/design/store.md).
//! The folder itself is the list of kept files, so they outlive a restart.
//!
//! Invariant: a file is overwritten only after it has durably lost its name as a segment, and while nobody reads it.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::disk::{Disk, LogFile};
use super::segment::{SPARE_PREFIX, SPARE_SUFFIX, file_name};
use crate::limits::LOG_KEPT_SEGMENTS;

/// A segment without entries.
#[derive(Debug, Clone, Copy)]
pub struct Purged {
    pub number: u64,
    /// A reader still has the file open, and needs what is in it.
    pub is_read: bool,
}

/// Older programs take this for the name of a spare, and remove the file at their start.
fn kept_name(number: u64) -> String {
    format!("{SPARE_PREFIX}{number:020}{SPARE_SUFFIX}")
}

pub fn is_kept(name: &str) -> bool {
    let number = name.strip_prefix(SPARE_PREFIX).and_then(|name| name.strip_suffix(SPARE_SUFFIX));
    number.and_then(|number| number.parse().ok()).is_some_and(|number| name == kept_name(number))
}

fn kept(disk: &dyn Disk, dir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = disk.list(dir)?;
    paths.retain(|path| path.file_name().and_then(|name| name.to_str()).is_some_and(is_kept));
    Ok(paths)
}

/// Takes a segment out of the chain. The caller syncs the folder.
pub fn keep_or_remove(disk: &dyn Disk, dir: &Path, segment: Purged) -> io::Result<()> {
    let (path, new_path) = (dir.join(file_name(segment.number)), dir.join(kept_name(segment.number)));
    let kept = kept(disk, dir)?;
    // An earlier log in this folder may have left that name, and its file may be about to become the next segment.
    let has_room = kept.len() < LOG_KEPT_SEGMENTS && !kept.contains(&new_path);
    if has_room && !segment.is_read && disk.reuse(&path)?.is_some() {
        disk.rename(&path, &new_path)
    } else {
        disk.remove(&path)
    }
}

/// Opens a kept file, which still holds old frames. The caller must rename it before it calls again.
pub fn take(disk: &dyn Disk, dir: &Path) -> io::Result<Option<(PathBuf, Arc<dyn LogFile>)>> {
    for path in kept(disk, dir)? {
        let Some(file) = disk.reuse(&path)? else {
            disk.remove(&path)?;
            continue;
        };
        // The thread that renamed it may not have synced yet.
        disk.sync_dir(dir)?;
        return Ok(Some((path, file)));
    }
    Ok(None)
}
