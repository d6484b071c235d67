//! A temporary file without a name. It keeps a snapshot out of memory, and a crash leaves nothing behind.

use std::fs::File;
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use balsa_base::headroom::SparingFile;

#[derive(Debug)]
pub struct Spool(File);

#[derive(Debug, thiserror::Error)]
#[error("create a temporary file in {0}")]
struct NotCreated(PathBuf);

/// Tells whether an error says nothing about the data, because there was no place for its copy.
pub fn is_to_blame(error: &anyhow::Error) -> bool {
    // The store's errors arrive as text.
    let text = format!("{error:#}").to_lowercase();
    error.is::<NotCreated>() || text.contains("no space") || text.contains("disk quota exceeded")
}

impl Spool {
    pub fn new(dir: &Path) -> Result<Self> {
        let file = tempfile::tempfile_in(dir);
        file.map(Self).with_context(|| NotCreated(dir.to_owned()))
    }

    #[expect(clippy::disallowed_methods, reason = "its callers run on a blocking thread")]
    pub fn writer(&self) -> Result<SparingFile> {
        Ok(File::create(self.path())?.into())
    }

    /// The path is valid while the spool lives. Every open of it has a position of its own.
    pub fn path(&self) -> PathBuf {
        format!("/proc/self/fd/{}", self.0.as_raw_fd()).into()
    }
}
