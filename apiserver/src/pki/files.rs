//! Files of the certificate directory: read if there, written whole or not at all.

#![expect(clippy::disallowed_methods, reason = "the server calls these only before it starts")]

use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use balsa_base::atomic_file::{self, PRIVATE, PUBLIC};

use super::PkiError;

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
    write_if_changed(path, content, PUBLIC)
}

/// Like [`write_public`], for the owner alone.
pub fn write_private(path: &Path, content: &str) -> Result<(), PkiError> {
    write_if_changed(path, content, PRIVATE)
}

fn write_if_changed(path: &Path, content: &str, mode: u32) -> Result<(), PkiError> {
    if fs::read(path).is_ok_and(|present| present == content.as_bytes()) {
        return Ok(());
    }
    path.parent().map(create_directory).transpose()?;
    write_atomically(path, content.as_bytes(), mode)
}

pub fn write_atomically(path: &Path, content: &[u8], mode: u32) -> Result<(), PkiError> {
    atomic_file::write(path, content, mode)
        .map_err(|source| PkiError::Write { path: path.to_owned(), source })
}
