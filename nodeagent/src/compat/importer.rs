//! The released calls of [`Importer`], which report less than their successors.

use std::fs::File;
use std::io::Seek;
use std::path::Path;

use crate::runtime::carried::{Error, Importer, folder};

impl Importer {
    /// Imports a tar, and returns the names of its images. `path` is only for messages.
    pub async fn import_archive(&self, mut tar: File, path: &Path) -> Result<Vec<String>, Error> {
        tar.rewind().map_err(|source| Error::Read { path: path.to_owned(), source })?;
        let imported = self.import(tar, path, self.scratch()).await?;
        for reason in imported.skipped {
            tracing::warn!(archive = %path.display(), "an image is skipped: {reason}");
        }
        Ok(imported.names)
    }

    /// Imports the archives of `folder` whose images the runtime lacks, and returns their number. A folder that is not
    /// there is empty. An archive that cannot be imported is skipped with a warning.
    pub async fn import_folder(&self, folder: &Path) -> Result<usize, Error> {
        Ok(folder::import(self, folder).await.imported)
    }
}
