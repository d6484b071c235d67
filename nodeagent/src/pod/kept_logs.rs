//! Keeps the logs of deleted pods and of old container attempts, within a budget. Every function blocks.
//!
//! The files keep their relative paths, `NAMESPACE_NAME_UID/CONTAINER/ATTEMPT.log`, but move below the agent's own directory.
//! There, log collectors do not read them a second time, and everything is ours to delete.

#![expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]

use std::cmp::Reverse;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::{fs, io};

use jiff::Timestamp;
use tracing::warn;

use super::paths::{Paths, entries, removed};
use crate::limits::{KEPT_LOG_AGE, KEPT_LOG_BYTES, KEPT_LOG_OVERHEAD_BYTES};

pub fn folder(paths: &Paths) -> PathBuf {
    paths.root_dir.join("kept-logs")
}

/// Moves the files of a pod's log folder, and removes the folder.
pub fn keep_pod(paths: &Paths, logs: &Path) {
    for container in entries(logs).filter(|container| !logs.is_symlink() && !container.is_symlink()) {
        entries(&container).for_each(|file| keep_file(paths, &file));
    }
    removed(logs);
}

/// The file goes even if it cannot be kept.
pub fn keep_file(paths: &Paths, file: &Path) {
    if file.symlink_metadata().is_ok_and(|found| found.is_file() && found.len() > 0)
        && let Err(error) = move_file(paths, file)
    {
        warn!(log = %file.display(), %error, "log not kept");
    }
    fs::remove_file(file).ok();
}

fn move_file(paths: &Paths, file: &Path) -> io::Result<()> {
    let target = folder(paths).join(file.strip_prefix(&paths.pod_logs_dir).map_err(io::Error::other)?);
    fs::DirBuilder::new().recursive(true).mode(0o700).create(target.with_file_name(""))?;
    match fs::rename(file, &target) {
        Err(error) if error.kind() == io::ErrorKind::CrossesDevices => fs::copy(file, target).map(drop),
        result => result,
    }
}

/// Deletes the files that are too old, and then the oldest ones until the rest fits. A file's age begins with its move.
pub fn trim(paths: &Paths, now: Timestamp) {
    let files =
        entries(&folder(paths)).flat_map(|pod| entries(&pod)).flat_map(|container| entries(&container));
    let mut files: Vec<_> = files.filter_map(|file| Some((file.symlink_metadata().ok()?, file))).collect();
    files.sort_by_key(|(found, _)| Reverse((found.ctime(), found.mtime())));
    let mut bytes = 0;
    for (found, file) in files {
        bytes += found.len() + KEPT_LOG_OVERHEAD_BYTES;
        if bytes > KEPT_LOG_BYTES || found.ctime() < (now - KEPT_LOG_AGE).as_second() {
            fs::remove_file(&file).ok();
            // This fails while the folders have other files.
            file.ancestors().skip(1).take(2).try_for_each(fs::remove_dir).ok();
        }
    }
}

/// Returns whether there was anything to delete.
pub fn clear(paths: &Paths) -> bool {
    entries(&folder(paths)).inspect(|pod| removed(pod)).count() > 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_budget_and_the_age_hold_and_links_are_not_followed() {
        let root = tempfile::tempdir().unwrap();
        let paths = Paths { root_dir: root.path().into(), pod_logs_dir: root.path().join("logs") };
        let foreign = root.path().join("0.log");
        fs::write(&foreign, "not ours").unwrap();
        for (pod, written) in [("n_p_old", Timestamp::UNIX_EPOCH), ("n_p_new", Timestamp::now())] {
            let logs = paths.pod_logs_dir.join(pod);
            fs::create_dir_all(logs.join("web")).unwrap();
            std::os::unix::fs::symlink(root.path(), logs.join("link")).unwrap();
            let file = fs::File::create(logs.join("web/0.log")).unwrap();
            file.set_len(KEPT_LOG_BYTES / 2).unwrap();
            file.set_modified(written.into()).unwrap();
            keep_pod(&paths, &logs);
            assert!(!logs.exists() && foreign.exists());
        }
        trim(&paths, Timestamp::now());
        assert_eq!(Vec::from_iter(entries(&folder(&paths))), [folder(&paths).join("n_p_new")]);
        trim(&paths, Timestamp::now() + KEPT_LOG_AGE * 2);
        assert!(!clear(&paths));
    }
}
