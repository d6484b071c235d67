//! The SHA-256 of a file. Of a binary, it tells two builds of one version apart.

use std::fmt;
use std::io::{self, BufRead, BufReader};
use std::path::Path;

use anyhow::{Context, Result};
use aws_lc_rs::digest::{self, SHA256};
use serde::{Deserialize, Serialize};

const READ_BYTES: usize = 256 * 1024;

/// Always 64 hex digits, so it is safe as a file name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct Digest(String);

impl Digest {
    #[expect(clippy::disallowed_methods, reason = "runs on a blocking thread")]
    pub async fn of(path: &Path) -> Result<Self> {
        let owned = path.to_owned();
        let hashed = balsa_base::task::spawn_blocking(move || Self::of_file(std::fs::File::open(owned)?));
        hashed.await?.with_context(|| format!("read {}", path.display()))
    }

    /// aws-lc has assembly for processors without SHA instructions too, which `sha2` lacks.
    fn of_file(file: std::fs::File) -> io::Result<Self> {
        let mut reader = BufReader::with_capacity(READ_BYTES, file);
        let mut hasher = digest::Context::new(&SHA256);
        while let chunk @ [_, ..] = reader.fill_buf()? {
            hasher.update(chunk);
            let length = chunk.len();
            reader.consume(length);
        }
        Ok(Self(data_encoding::HEXLOWER.encode(hasher.finish().as_ref())))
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
