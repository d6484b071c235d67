//! Notices that the files of a running member were deleted.
//!
//! Writes to its open log would still succeed, and count towards a majority, although no restart could find them.

use std::path::{Path, PathBuf};

use crate::backend::rocks::is_vacant;
use crate::host;
use crate::limits::DELETED_FILES_INTERVAL;

/// Returns the folder that is gone or empty.
pub async fn notice(data_dir: &Path) -> PathBuf {
    loop {
        tokio::time::sleep(DELETED_FILES_INTERVAL).await;
        let folders = ["member/wal", "member/state"].map(|name| data_dir.join(name));
        if let Ok(Some(folder)) =
            host::spawn_blocking(|| folders.into_iter().find(|folder| is_vacant(folder))).await
        {
            return folder;
        }
    }
}
