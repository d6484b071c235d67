//! Reads an OCI layout, as skopeo, buildah, BuildKit and Docker from version 25 on write it.
//!
//! Source: OCI image-spec 1.1, image-layout.

use std::collections::BTreeMap;
use std::io;

use serde::Deserialize;
use serde::de::IgnoredAny;

use super::build::{Build, Platform, blob_path, digest};
use super::members::{Member, Members};
use crate::limits;

/// Marks a signature or an attestation of another entry.
const SUBJECT: &str = "io.containerd.manifest.subject";

/// An entry of the archive's index.
pub struct Listed {
    /// As the archive spells it.
    pub name: Option<String>,
    /// Those of which the archive holds all blobs. An index often lists more.
    pub builds: Vec<Build>,
}

/// An index or a manifest.
#[derive(Deserialize)]
struct Document {
    manifests: Option<Vec<Descriptor>>,
    config: Option<Descriptor>,
    layers: Option<Vec<Descriptor>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Descriptor {
    #[serde(default)]
    media_type: String,
    digest: String,
    platform: Option<Platform>,
    annotations: Option<BTreeMap<String, String>>,
}

#[derive(Deserialize)]
struct Config {
    #[serde(flatten)]
    platform: Platform,
    /// Other artifacts, such as Helm charts, have none.
    rootfs: Option<IgnoredAny>,
}

pub fn read(members: &Members, index: Member) -> io::Result<Vec<Listed>> {
    let index: Document = serde_json::from_slice(&members.document(index)?)?;
    let mut walk = Walk { members, manifests_left: limits::IMAGE_ARCHIVE_MANIFESTS };
    let entries = index.manifests.into_iter().flatten().filter(|entry| entry.annotation(SUBJECT).is_none());
    entries.map(|entry| Ok(Listed { name: entry.name(), builds: walk.builds(entry)? })).collect()
}

impl Descriptor {
    fn annotation(&self, key: &str) -> Option<&String> {
        self.annotations.as_ref()?.get(key).filter(|value| !value.is_empty())
    }

    fn name(&self) -> Option<String> {
        // Podman and skopeo write a whole name here, and other tools only the tag.
        let reference = self.annotation("org.opencontainers.image.ref.name");
        let reference = reference.filter(|name| name.contains(['/', ':']));
        self.annotation("io.containerd.image.name").or(reference).cloned()
    }
}

struct Walk<'a> {
    members: &'a Members,
    manifests_left: usize,
}

impl Walk<'_> {
    fn builds(&mut self, top: Descriptor) -> io::Result<Vec<Build>> {
        let top_digest = top.digest.clone();
        let mut builds = Vec::new();
        let mut pending = vec![top];
        while let Some(descriptor) = pending.pop() {
            let Some(bytes) = self.verified(&descriptor)? else { continue };
            let mut document: Document = serde_json::from_slice(&bytes)?;
            let children = document.manifests.take().unwrap_or_default();
            let left = self.manifests_left.checked_sub(1 + children.len());
            self.manifests_left = left.ok_or_else(|| io::Error::other("it lists too many manifests"))?;
            pending.extend(children.into_iter().rev());
            let index_digest = Some(top_digest.clone()).filter(|top| *top != descriptor.digest);
            builds.extend(
                self.build(descriptor, document, bytes)?.map(|build| Build { index_digest, ..build }),
            );
        }
        Ok(builds)
    }

    fn build(
        &self,
        descriptor: Descriptor,
        document: Document,
        manifest: Vec<u8>,
    ) -> io::Result<Option<Build>> {
        let Some(config) = document.config else { return Ok(None) };
        let content = self.verified(&config)?.unwrap_or_default();
        let Ok(Config { mut platform, rootfs: Some(_) }) = serde_json::from_slice(&content) else {
            return Ok(None);
        };
        platform.variant = platform.variant.or(descriptor.platform.and_then(|listed| listed.variant));
        let id = config.digest.clone();
        let blobs = document.layers.into_iter().flatten().chain([config]);
        let blobs = blobs.map(|blob| self.members.find(&blob_path(&blob.digest)).map(|at| (blob.digest, at)));
        Ok(blobs.collect::<Option<_>>().map(|blobs| Build {
            platform,
            id,
            index_digest: None,
            manifest_type: descriptor.media_type,
            manifest,
            blobs,
        }))
    }

    /// The digests become names, so they must be true. `None` if the archive lacks the blob.
    fn verified(&self, descriptor: &Descriptor) -> io::Result<Option<Vec<u8>>> {
        let Some(member) = self.members.find(&blob_path(&descriptor.digest)) else { return Ok(None) };
        let bytes = self.members.document(member)?;
        if digest(&bytes) != descriptor.digest {
            return Err(io::Error::other(format!(
                "its blob {} is damaged",
                descriptor.digest.escape_debug()
            )));
        }
        Ok(Some(bytes))
    }
}
