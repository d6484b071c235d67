//! The place where backups are kept: a folder, or a prefix in a bucket.

use std::path::{Path, PathBuf};
use std::{fmt, io};

use anyhow::{Context, Result, ensure};
use balsa_base::task::spawn_blocking;

use super::archive::{self, Checked};
use super::folder;
use super::name::Name;
use super::s3::{self, S3};
use super::spool::{self, Spool};
use crate::backup::age::{MissingKey, Secret};
use crate::cluster::machines::digest::Digest;

pub enum Destination {
    Folder(PathBuf),
    S3(Box<S3>),
}

pub struct Entry {
    pub name: String,
    pub bytes: u64,
}

/// The verdict on a file that was read and is bad. No other error says anything about the file.
#[derive(Debug, thiserror::Error)]
#[error("{0} is not a usable backup")]
pub struct Unusable(pub String);

impl Destination {
    pub fn new(place: &str, endpoint: Option<&str>) -> Result<Self> {
        if let Some(place) = place.strip_prefix(s3::SCHEME) {
            let variable = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
            return Ok(Self::S3(Box::new(S3::new(place, endpoint, variable)?)));
        }
        ensure!(!place.contains("://"), "backups cannot be in {place}; name a folder or s3://BUCKET/PREFIX");
        Ok(Self::Folder(place.into()))
    }

    /// Splits the location of one file into its destination and its name.
    pub fn of_file<'a>(file: &'a str, endpoint: Option<&str>) -> Result<(Self, &'a str)> {
        let (place, name) = file.split_at(file.rfind('/').map_or(0, |slash| slash + 1));
        Ok((Self::new(place, endpoint)?, name))
    }

    pub async fn list(&self) -> Result<Vec<Entry>> {
        let listed = match self {
            Self::Folder(dir) => folder::list(dir).await.map_err(Into::into),
            Self::S3(s3) => s3.list().await,
        };
        listed.with_context(|| format!("list {self}"))
    }

    /// The backups of all clusters with their sizes, oldest first.
    pub async fn backups(&self) -> Result<Vec<(Name, u64)>> {
        let entries = self.list().await?.into_iter();
        let mut backups: Vec<_> =
            entries.filter_map(|entry| Some((Name::parse(&entry.name)?, entry.bytes))).collect();
        backups.sort();
        Ok(backups)
    }

    pub async fn put(&self, name: &str, file: Spool) -> Result<()> {
        let written = match self {
            Self::Folder(dir) => folder::put(dir, name, &file.path()).await.map_err(Into::into),
            Self::S3(s3) => s3.put(name, &file.path()).await,
        };
        written.with_context(|| format!("write to {self}"))
    }

    /// Reads and checks a whole backup, with temporary files in `scratch`. A bad one fails with [`Unusable`].
    pub async fn read(&self, name: &str, secret: Option<Secret>, scratch: &Path) -> Result<Checked> {
        let (path, copy) = self.fetch(name, scratch).await?;
        let folder = scratch.to_owned();
        let checked = spawn_blocking(move || {
            let _copy = copy;
            archive::read(&path, secret.as_ref(), &folder)
        });
        checked.await?.map_err(|error| {
            let location = format!("{self}{name}");
            if spool::is_to_blame(&error) {
                let folder = scratch.display();
                error
                    .context(format!("{location} was not checked, because it cannot be unpacked in {folder}"))
            } else if error.is::<MissingKey>() || is_system_error(&error) {
                error.context(format!("{location} was not checked"))
            } else {
                error.context(Unusable(location))
            }
        })
    }

    pub async fn digest(&self, name: &str, scratch: &Path) -> Result<Digest> {
        let (path, _copy) = self.fetch(name, scratch).await?;
        Digest::of(&path).await
    }

    /// Returns a local path, and the download that must live as long as the path is used.
    async fn fetch(&self, name: &str, scratch: &Path) -> Result<(PathBuf, Option<Spool>)> {
        match self {
            Self::Folder(dir) => Ok((dir.join(name), None)),
            Self::S3(s3) => {
                let copy = Spool::new(scratch)?;
                s3.get(name, &copy.path()).await.with_context(|| format!("download {self}{name}"))?;
                Ok((copy.path(), Some(copy)))
            }
        }
    }

    pub async fn delete(&self, name: &str) -> Result<()> {
        let deleted = match self {
            Self::Folder(dir) => folder::delete(dir, name).await.map_err(Into::into),
            Self::S3(s3) => s3.delete(name).await,
        };
        deleted.with_context(|| format!("delete {self}{name}"))
    }
}

/// The decoders also report bad data as an `io::Error`, but without an error number.
fn is_system_error(error: &anyhow::Error) -> bool {
    let mut causes = error.chain().filter_map(|cause| cause.downcast_ref::<io::Error>());
    causes.any(|cause| cause.raw_os_error().is_some())
}

/// Appending a file's name gives its location.
impl fmt::Display for Destination {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Folder(dir) => dir.join("").display().fmt(out),
            Self::S3(s3) => s3.fmt(out),
        }
    }
}
