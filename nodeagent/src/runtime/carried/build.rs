//! One platform's build of an image: its blobs, and whether this node can run it.

use serde::Deserialize;
use sha2::{Digest, Sha256};

use super::members::Member;
use crate::runtime::archive::architecture;

#[derive(Clone)]
pub struct Build {
    pub platform: Platform,
    /// The digest of the config, which CRI calls the image id.
    pub id: String,
    /// The digest of the multi-platform index that lists this build.
    pub index_digest: Option<String>,
    pub manifest_type: String,
    pub manifest: Vec<u8>,
    /// The config and the layers, by their digests.
    pub blobs: Vec<(String, Member)>,
}

/// As an image's config states it.
#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub struct Platform {
    os: String,
    architecture: String,
    pub variant: Option<String>,
}

impl Platform {
    /// Lower is better. `None` if this node cannot run it. Like containerd, a 64-bit node falls back to 32 bits.
    pub fn rank(&self) -> Option<(usize, bool)> {
        let own: &[&str] = match architecture() {
            "amd64" => &["amd64", "x86_64", "386", "i386", ""],
            "arm64" => &["arm64", "aarch64", "arm", ""],
            other => &[other, ""],
        };
        let place = own.iter().position(|name| *name == self.architecture)?;
        let needs_newer_cpu = !matches!(self.variant.as_deref(), None | Some("" | "v1" | "v8"));
        matches!(self.os.as_str(), "linux" | "").then_some((place, needs_newer_cpu))
    }

    pub fn name(&self) -> String {
        format!("{}/{}", self.os.escape_debug(), self.architecture.escape_debug())
    }
}

pub fn digest(content: &[u8]) -> String {
    format!("sha256:{:x}", Sha256::digest(content))
}

/// Where an OCI layout has the blob.
pub fn blob_path(digest: &str) -> String {
    format!("blobs/{}", digest.replacen(':', "/", 1))
}
