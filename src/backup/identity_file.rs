//! `--identity`: the private keys that decrypt a backup. They are never saved.

use std::path::PathBuf;

use anyhow::{Context, Result};
use tokio::io::AsyncReadExt;

use super::limits::SMALL_FILE_BYTES;
use crate::backup::age::Secret;

#[derive(Debug, clap::Args)]
pub struct IdentityFile {
    /// File with the private age key for an encrypted backup, as age-keygen writes it. It can be a pipe, such as /dev/stdin.
    #[arg(long, value_name = "FILE")]
    identity: Option<PathBuf>,
}

impl IdentityFile {
    pub async fn read(&self) -> Result<Option<Secret>> {
        let Some(path) = &self.identity else { return Ok(None) };
        let identities = async {
            let mut text = Vec::new();
            tokio::fs::File::open(path).await?.take(SMALL_FILE_BYTES).read_to_end(&mut text).await?;
            String::from_utf8_lossy(&text).parse::<Secret>()
        };
        Ok(Some(identities.await.with_context(|| format!("--identity {}", path.display()))?))
    }
}
