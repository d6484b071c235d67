//! The images that this agent pulled: one empty file for each, named by its id and last modified at its last use.
//!
//! The file proves that the image is ours and came from a registry. If it cannot be written, the image is never collected.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use balsa_base::task::spawn_blocking;
use tokio::fs;
use tracing::warn;

#[derive(Clone)]
pub struct Record {
    pub folder: PathBuf,
}

impl Record {
    pub fn under(root_dir: &Path) -> Self {
        Self { folder: root_dir.join("pulled-images") }
    }

    pub async fn pulled(&self, id: &str) {
        let write = async {
            fs::create_dir_all(&self.folder).await?;
            fs::write(self.file(id), "").await
        };
        if let Err(error) = write.await {
            warn!(%error, id, "the pull was not recorded, so this image is never collected");
        }
    }

    /// Does nothing for an image that we did not pull.
    pub async fn used(&self, id: &str) {
        let file = self.file(id);
        #[expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]
        let touch = move || File::open(file)?.set_modified(SystemTime::now());
        spawn_blocking(touch).await.ok();
    }

    pub async fn unused_for(&self, id: &str) -> Option<Duration> {
        let age = fs::metadata(self.file(id)).await.ok()?.modified().ok()?.elapsed();
        if age.is_err() {
            // The clock was set back. The image would not age until it has caught up.
            self.used(id).await;
        }
        Some(age.unwrap_or_default())
    }

    pub async fn forget(&self, id: &str) {
        fs::remove_file(self.file(id)).await.ok();
    }

    pub async fn ids(&self) -> io::Result<Vec<String>> {
        let (mut listing, mut ids) = (fs::read_dir(&self.folder).await?, Vec::new());
        while let Some(entry) = listing.next_entry().await? {
            ids.extend(entry.file_name().into_string());
        }
        Ok(ids)
    }

    fn file(&self, id: &str) -> PathBuf {
        self.folder.join(id.replace('/', "_"))
    }
}
