//! The SHA-256 of a file. Of a binary, it tells two builds of one version apart.

use std::fmt;
use std::path::Path;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

/// Always 64 hex digits, so it is safe as a file name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct Digest(String);

impl Digest {
    #[expect(clippy::disallowed_methods, reason = "runs on a blocking thread")]
    pub async fn of(path: &Path) -> Result<Self> {
        let owned = path.to_owned();
        let hashed = tokio::task::spawn_blocking(move || {
            let mut hasher = Sha256::new();
            std::io::copy(&mut std::fs::File::open(owned)?, &mut hasher)
                .map(|_| Self(format!("{:x}", hasher.finalize())))
        });
        hashed.await?.with_context(|| format!("read {}", path.display()))
    }
}

impl TryFrom<String> for Digest {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let is_hex = text.len() == 64 && text.bytes().all(|digit| digit.is_ascii_hexdigit());
        is_hex.then_some(Self(text)).ok_or("a digest has 64 hex digits")
    }
}

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}
