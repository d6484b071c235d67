//! Reads the `manifest.json` of `docker save` and `podman save`, and writes the OCI manifests that this format lacks.

use std::io::{self, Read};

use serde::Deserialize;
use serde_json::json;
use sha2::{Digest, Sha256};

use super::build::{Build, Platform, digest};
use super::members::{Member, Members};
use super::oci_format::Listed;
use crate::limits;

const MANIFEST_TYPE: &str = "application/vnd.oci.image.manifest.v1+json";

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Entry {
    config: String,
    repo_tags: Option<Vec<String>>,
    layers: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct Config {
    #[serde(flatten)]
    platform: Platform,
    rootfs: Rootfs,
}

#[derive(Deserialize)]
struct Rootfs {
    /// The digests of the uncompressed layers.
    diff_ids: Option<Vec<String>>,
}

pub fn read(members: &Members, manifest: Member) -> io::Result<Vec<Listed>> {
    let entries: Vec<Entry> = serde_json::from_slice(&members.document(manifest)?)?;
    let mut listed = Vec::new();
    for entry in entries {
        let mut names: Vec<_> = entry.repo_tags.iter().flatten().cloned().map(Some).collect();
        if names.is_empty() {
            names.push(None);
        }
        if listed.len() + names.len() > limits::IMAGE_ARCHIVE_MANIFESTS {
            return Err(io::Error::other("it lists too many images"));
        }
        let builds = Vec::from_iter(build(members, &entry)?);
        listed.extend(names.into_iter().map(|name| Listed { name, builds: builds.clone() }));
    }
    Ok(listed)
}

/// `None` if the archive lacks one of the image's files.
fn build(members: &Members, entry: &Entry) -> io::Result<Option<Build>> {
    let Some(config) = members.find(&entry.config) else { return Ok(None) };
    let content = members.document(config)?;
    let Config { platform, rootfs } = serde_json::from_slice(&content)?;
    let id = digest(&content);
    let mut blobs = vec![(id.clone(), config)];
    let mut layers = Vec::new();
    for (number, diff_id) in rootfs.diff_ids.into_iter().flatten().enumerate() {
        let path = entry.layers.as_ref().and_then(|paths| paths.get(number));
        let Some(layer) = path.and_then(|path| members.find(path)) else { return Ok(None) };
        let (suffix, digest) = match compression(members, layer)? {
            Some(suffix) => (suffix, digest_of(members, layer)?),
            None => ("", diff_id),
        };
        let media_type = format!("application/vnd.oci.image.layer.v1.tar{suffix}");
        layers.push(json!({ "mediaType": media_type, "digest": digest, "size": layer.size }));
        blobs.push((digest, layer));
    }
    let manifest = json!({
        "schemaVersion": 2,
        "mediaType": MANIFEST_TYPE,
        "config": { "mediaType": "application/vnd.oci.image.config.v1+json", "digest": id, "size": config.size },
        "layers": layers,
    });
    let manifest = manifest.to_string().into_bytes();
    Ok(Some(Build {
        platform,
        id,
        index_digest: None,
        manifest_type: MANIFEST_TYPE.to_owned(),
        manifest,
        blobs,
    }))
}

/// The suffix of the layer's media type. crane, ko and kaniko compress the layers of this format.
fn compression(members: &Members, layer: Member) -> io::Result<Option<&'static str>> {
    let mut magic = Vec::new();
    members.reader(layer)?.take(4).read_to_end(&mut magic)?;
    Ok(match magic[..] {
        [0x1f, 0x8b, ..] => Some("+gzip"),
        [0x28, 0xb5, 0x2f, 0xfd] => Some("+zstd"),
        _ => None,
    })
}

fn digest_of(members: &Members, layer: Member) -> io::Result<String> {
    let mut hash = Sha256::new();
    io::copy(&mut members.reader(layer)?, &mut hash)?;
    Ok(format!("sha256:{:x}", hash.finalize()))
}
