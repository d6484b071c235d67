//! A JSON file that is either the old or the new one after a power cut. Every function blocks.

#![expect(clippy::disallowed_methods, reason = "its functions run on blocking threads")]

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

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
    let (folder, draft) = (path.with_file_name(""), path.with_extension("new"));
    fs::create_dir_all(&folder)?;
    let mut file = File::options().write(true).create(true).truncate(true).mode(0o600).open(&draft)?;
    file.write_all(&serde_json::to_vec(value)?)?;
    file.sync_all()?;
    fs::rename(draft, path)?;
    File::open(folder)?.sync_all()
}

/// [`read`] for callers whose error is one line of text.
pub fn read_io<T: DeserializeOwned>(path: &Path, remedy: &str) -> io::Result<Option<T>> {
    read(path, remedy).map_err(|error| match &error {
        Error::Read { source, .. } => io::Error::new(source.kind(), format!("{error}: {source}")),
        _ => io::Error::other(error.to_string()),
    })
}
