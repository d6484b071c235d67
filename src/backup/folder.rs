//! Backups in a folder. Only the owner can read them, and a file gets its name when it is whole and synced.

use std::io;
use std::path::Path;

use balsa_base::atomic_file;
use balsa_base::headroom::SparingFile;
use tokio::fs::{self, DirBuilder, File};

use super::destination::Entry;
use super::name::UNFINISHED;
use crate::host::presence::if_found;

pub async fn list(dir: &Path) -> io::Result<Vec<Entry>> {
    let mut files = Vec::new();
    let Some(mut entries) = if_found(fs::read_dir(dir).await)? else { return Ok(files) };
    while let Some(entry) = entries.next_entry().await? {
        if let Some(metadata) = if_found(entry.metadata().await)?.filter(|metadata| metadata.is_file())
            && let Ok(name) = entry.file_name().into_string()
        {
            files.push(Entry { name, bytes: metadata.len() });
        }
    }
    Ok(files)
}

#[expect(clippy::disallowed_methods, reason = "the copy runs on a blocking thread")]
pub async fn put(dir: &Path, name: &str, source: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(dir).await?;
    let unfinished = dir.join(format!("{name}{UNFINISHED}"));
    let file = File::options().write(true).create_new(true).mode(0o600).open(&unfinished).await?;
    let mut source = File::open(source).await?.into_std().await;
    let mut target = SparingFile::from(file.into_std().await);
    let copy = move || io::copy(&mut source, &mut target).and_then(|_| target.file.sync_all());
    if let Err(error) = balsa_base::task::spawn_blocking(copy).await? {
        // If this fails too, retention removes the file later.
        let _ = fs::remove_file(&unfinished).await;
        return Err(error);
    }
    crate::host::step::reached("backup written");
    atomic_file::commit_async(&unfinished, &dir.join(name)).await
}

pub async fn delete(dir: &Path, name: &str) -> io::Result<()> {
    if_found(fs::remove_file(dir.join(name)).await).map(drop)
}
