//! Writes, lists and removes the small files of the pod network, off the async threads.

use std::io;
use std::path::{Path, PathBuf};

use balsa_base::atomic_file;
use tokio::fs;

use super::Error;

/// The file appears whole, since the runtime watches its folder. Returns whether it had another content before.
pub async fn replace(path: &Path, text: &str, mode: u32) -> Result<bool, Error> {
    let old = fs::read_to_string(path).await.ok();
    if old.as_deref() == Some(text) {
        return Ok(false);
    }
    let write = async {
        fs::create_dir_all(path.parent().unwrap_or(path)).await?;
        atomic_file::write_async(path, text.as_bytes(), mode).await
    };
    write.await.map(|()| old.is_some()).map_err(|source| Error::Write { path: path.to_owned(), source })
}

pub async fn remove(path: &Path) -> Result<(), Error> {
    match fs::remove_file(path).await {
        Err(source) if source.kind() != io::ErrorKind::NotFound => {
            Err(Error::Write { path: path.to_owned(), source })
        }
        Ok(()) | Err(_) => Ok(()),
    }
}

/// Names and paths, sorted. A missing folder has none.
pub async fn list(folder: &Path) -> io::Result<Vec<(String, PathBuf)>> {
    let mut found = Vec::new();
    let mut entries = match fs::read_dir(folder).await {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(found),
        opened => opened?,
    };
    while let Some(entry) = entries.next_entry().await? {
        found.push((entry.file_name().to_string_lossy().into_owned(), entry.path()));
    }
    found.sort();
    Ok(found)
}
