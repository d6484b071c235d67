//! Reads and atomically replaces JSON state files.
//! Every function blocks.

#![expect(clippy::disallowed_methods, reason = "its functions run on blocking threads")]

use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;

use balsa_base::atomic_file;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::error::Error;

/// `remedy` tells the operator what to do about a damaged file.
pub fn read<T: DeserializeOwned>(path: &Path, remedy: &str) -> Result<Option<T>, Error> {
    match fs::read(path) {
        Ok(bytes) => serde_json::from_slice(&bytes)
            .map_err(|error| Error::Parse { path: path.to_owned(), message: format!("{error}; {remedy}") }),
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Ok(None),
        Err(source) => Err(Error::Read { path: path.to_owned(), source }),
    }
}

pub fn write(path: &Path, value: &impl Serialize) -> io::Result<()> {
    fs::create_dir_all(path.with_file_name(""))?;
    atomic_file::write_via(
        &path.with_extension("new"),
        path,
        &serde_json::to_vec(value)?,
        atomic_file::PRIVATE,
    )
}

/// [`read`] for callers whose error is one line of text.
pub fn read_io<T: DeserializeOwned>(path: &Path, remedy: &str) -> io::Result<Option<T>> {
    read(path, remedy).map_err(|error| match &error {
        Error::Read { source, .. } => io::Error::new(source.kind(), format!("{error}: {source}")),
        _ => io::Error::other(error.to_string()),
    })
}
