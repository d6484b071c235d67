//! Files of the certificate directory: read if there, written whole or not at all.
//!
//! A write goes to a temporary file with the final mode, is synced and renamed over the target, so a power
//! cut leaves the old or the new content and a key is never readable by others, not even for a moment.

#![expect(clippy::disallowed_methods, reason = "the server calls these only before it starts")]

use std::fs;
use std::io::{ErrorKind, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::Path;

use super::PkiError;

pub const PRIVATE_MODE: u32 = 0o600;
pub const PUBLIC_MODE: u32 = 0o644;

pub fn create_directory(path: &Path) -> Result<(), PkiError> {
    fs::create_dir_all(path).map_err(|source| PkiError::CreateDirectory { path: path.to_owned(), source })
}

pub fn read_if_there(path: &Path) -> Result<Option<String>, PkiError> {
    match fs::read_to_string(path) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(source) => Err(PkiError::Read { path: path.to_owned(), source }),
    }
}

/// Whether both paths lead to one file.
pub fn is_same(first: &Path, second: &Path) -> bool {
    let identity = |path| fs::metadata(path).ok().map(|file| (file.dev(), file.ino()));
    identity(first).is_some_and(|file| Some(file) == identity(second))
}

/// Writes a file that anyone may read, and makes its folder. A file with this content is left untouched.
pub fn write_public(path: &Path, content: &str) -> Result<(), PkiError> {
    write_if_changed(path, content, PUBLIC_MODE)
}

/// Like [`write_public`], for the owner alone.
pub fn write_private(path: &Path, content: &str) -> Result<(), PkiError> {
    write_if_changed(path, content, PRIVATE_MODE)
}

fn write_if_changed(path: &Path, content: &str, mode: u32) -> Result<(), PkiError> {
    if fs::read(path).is_ok_and(|present| present == content.as_bytes()) {
        return Ok(());
    }
    path.parent().map(create_directory).transpose()?;
    write_atomically(path, content.as_bytes(), mode)
}

pub fn write_atomically(path: &Path, content: &[u8], mode: u32) -> Result<(), PkiError> {
    try_write(path, content, mode).map_err(|source| PkiError::Write { path: path.to_owned(), source })
}

fn try_write(path: &Path, content: &[u8], mode: u32) -> std::io::Result<()> {
    // Threads of one process share the name of the temporary file.
    static WRITING: parking_lot::Mutex<()> = parking_lot::Mutex::new(());
    let _writing = WRITING.lock();
    let mut name = path.file_name().unwrap_or_default().to_owned();
    name.push(format!(".{}.tmp", std::process::id()));
    let temporary = path.with_file_name(name);
    // A left-over of a killed process may carry another mode; `mode` only acts on creation.
    match fs::remove_file(&temporary) {
        Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let mut file = fs::OpenOptions::new().write(true).create_new(true).mode(mode).open(&temporary)?;
    file.write_all(content)?;
    file.sync_all()?;
    fs::rename(&temporary, path)?;
    match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => fs::File::open(parent)?.sync_all(),
        _ => fs::File::open(".")?.sync_all(),
    }
}
