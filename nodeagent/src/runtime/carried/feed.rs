//! Writes the OCI layout that `ctr` imports: only the chosen builds, under their full names. It blocks.
//!
//! The index comes last. So if a blob is damaged, containerd sees no index and sets no name.

use std::collections::BTreeMap;
use std::io::{self, Read, Write};

use serde_json::json;
use sha2::{Digest, Sha256};

use super::build::{Build, blob_path, digest};
use super::members::Members;
use crate::runtime::archive::{file, header};

pub type Names = BTreeMap<String, Build>;

/// Without `members` it writes no blobs, and containerd must have them already.
pub fn write(output: &mut dyn Write, names: &Names, members: Option<&Members>) -> io::Result<()> {
    let mut tar = tar::Builder::new(output);
    if let Some(members) = members {
        let blobs: BTreeMap<_, _> = names.values().flat_map(|build| build.blobs.iter().cloned()).collect();
        for (wanted, member) in blobs {
            let mut content = Hashed { input: members.reader(member)?, hash: Sha256::new() };
            tar.append_data(
                &mut header(tar::EntryType::Regular, 0o644, member.size),
                blob_path(&wanted),
                &mut content,
            )?;
            if format!("sha256:{:x}", content.hash.finalize()) != wanted {
                return Err(io::Error::other(format!("its blob {} is damaged", wanted.escape_debug())));
            }
        }
        let manifests: BTreeMap<_, _> =
            names.values().map(|it| (digest(&it.manifest), &it.manifest)).collect();
        for (digest, manifest) in manifests {
            file(&mut tar, &blob_path(&digest), 0o644, manifest)?;
        }
    }
    // An entry has no platform, so containerd takes it as it is.
    let entry = |(name, build): (&String, &Build)| {
        json!({
            "mediaType": build.manifest_type,
            "digest": digest(&build.manifest),
            "size": build.manifest.len(),
            "annotations": { "io.containerd.image.name": name },
        })
    };
    let index = json!({ "schemaVersion": 2, "manifests": names.iter().map(entry).collect::<Vec<_>>() });
    file(&mut tar, "oci-layout", 0o644, br#"{"imageLayoutVersion":"1.0.0"}"#)?;
    file(&mut tar, "index.json", 0o644, index.to_string().as_bytes())?;
    tar.finish()
}

struct Hashed<R> {
    input: R,
    hash: Sha256,
}

impl<R: Read> Read for Hashed<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.input.read(buffer)?;
        self.hash.update(&buffer[..length]);
        Ok(length)
    }
}
