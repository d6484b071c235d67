//! The backup file: a gzipped tar with `manifest.json`, files of the data directory, and `snapshot.db`. It may be encrypted with age.
//!
//! `snapshot.db` is a plain etcd snapshot. Reading checks gzip's CRC, the snapshot's SHA-256 and all of its records.
//! It never creates a file under a name from the archive. All functions block.

#![expect(clippy::disallowed_methods, reason = "runs on a blocking thread")]

use std::collections::BTreeMap;
use std::fmt;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use balsa_store::snapshot_file::status::{self, Status};
use balsa_store::snapshot_file::{BoltFile, FileError, seal};
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::KEY_FILES;
use super::limits::{SMALL_FILE_BYTES, SMALL_FILES, SNAPSHOT_BYTES};
use super::spool::Spool;
use crate::backup::age::{self, MissingKey, Recipient, Secret};
use crate::cluster::machines::shared_config::{self, SharedConfig};
use crate::cluster::machines::{ClusterSettings, State};

pub const FORMAT: u32 = 1;
/// The same layout. Release 0.1 refuses it, because it would restore the store without the keys of its Secrets.
const FORMAT_WITH_KEYRING: u32 = 2;
const MANIFEST: &str = "manifest.json";
const SNAPSHOT: &str = "snapshot.db";
const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Manifest {
    pub format: u32,
    /// The version of the program that wrote the backup.
    pub version: String,
    pub cluster: ClusterSettings,
    pub machine: String,
    pub time: Timestamp,
    /// The public keys that the file was encrypted to. Earlier releases do not list them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub recipients: Vec<String>,
}

impl Manifest {
    pub fn of(state: &State, time: Timestamp) -> Self {
        let version = env!("CARGO_PKG_VERSION").to_owned();
        Self {
            format: FORMAT,
            version,
            cluster: state.cluster.clone(),
            machine: state.identity.name.clone(),
            time,
            recipients: Vec::new(),
        }
    }
}

/// Contents by path below the data directory.
pub type Files = BTreeMap<String, Vec<u8>>;

/// The cluster's settings among `files`.
pub fn settings_in(files: &Files) -> Result<SharedConfig> {
    let parsed = files.get(shared_config::FILE).map(|json| serde_json::from_slice(json));
    Ok(parsed.transpose().context(shared_config::FILE)?.unwrap_or_default())
}

/// A backup that has passed all checks.
pub struct Checked {
    /// A plain etcd snapshot has no manifest and no files.
    pub manifest: Option<Manifest>,
    pub files: Files,
    pub snapshot: Spool,
    pub status: Status,
    /// The size of the backup file.
    pub bytes: u64,
    /// The recipients in the manifest, or else the public keys of the identities that decrypted the file.
    pub recipients: Vec<String>,
}

impl fmt::Display for Checked {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} keys at revision {}, ", self.status.total_keys, self.status.revision)?;
        match &self.manifest {
            Some(Manifest { machine, time, .. }) => write!(out, "taken on {machine} at {time:.0}"),
            None => write!(out, "a plain etcd snapshot without the cluster's CAs"),
        }
    }
}

pub fn write(manifest: &Manifest, files: &Files, snapshot: &Spool, scratch: &Path) -> Result<Spool> {
    let archive = Spool::new(scratch)?;
    let mut tar = tar::Builder::new(GzEncoder::new(archive.writer()?, Compression::fast()));
    let mut append = |name: &str, bytes: u64, data: &mut dyn Read| {
        let mut header = tar::Header::new_gnu();
        header.set_size(bytes);
        header.set_mode(0o600);
        header.set_mtime(manifest.time.as_second().unsigned_abs());
        tar.append_data(&mut header, name, data)
    };
    let has_keyring = settings_in(files)?.keyring.is_in_use();
    let format = if has_keyring { FORMAT_WITH_KEYRING } else { manifest.format };
    let json = serde_json::to_vec_pretty(&Manifest { format, ..manifest.clone() })?;
    append(MANIFEST, json.len() as u64, &mut &json[..])?;
    for (name, content) in files {
        append(name, content.len() as u64, &mut &content[..])?;
    }
    let mut snapshot = File::open(snapshot.path())?;
    append(SNAPSHOT, snapshot.metadata()?.len(), &mut snapshot)?;
    tar.into_inner()?.finish()?;
    Ok(archive)
}

/// Also returns a key for this one file, with which the caller can read it back.
pub fn encrypt(archive: Spool, recipients: &[Recipient], scratch: &Path) -> Result<(Spool, Option<Secret>)> {
    if recipients.is_empty() {
        return Ok((archive, None));
    }
    let sealed = Spool::new(scratch)?;
    let secret = age::encrypt(recipients, BufReader::new(File::open(archive.path())?), sealed.writer()?)?;
    Ok((sealed, Some(secret)))
}

/// Reads a backup or a plain etcd snapshot. The snapshot is unpacked in `scratch`.
pub fn read(path: &Path, secret: Option<&Secret>, scratch: &Path) -> Result<Checked> {
    let metadata = path.metadata()?;
    ensure!(metadata.is_file(), "it is not a file; `balsa backup list` shows the backups in a folder");
    let mut file = BufReader::new(File::open(path)?);
    if age::is_encrypted(file.fill_buf()?) {
        let secret = secret.ok_or(MissingKey::NotGiven)?;
        let plain = Spool::new(scratch)?;
        age::decrypt(secret, file.take(SNAPSHOT_BYTES), plain.writer()?)?;
        let mut checked = Checked { bytes: metadata.len(), ..read(&plain.path(), None, scratch)? };
        if checked.recipients.is_empty() {
            checked.recipients = secret.public_keys();
        }
        return Ok(checked);
    }
    let snapshot = Spool::new(scratch)?;
    let (manifest, files) = if file.fill_buf()?.starts_with(&GZIP_MAGIC) {
        let mut files = unpack(file, &snapshot)?;
        (Some(take_manifest(&mut files)?), files)
    } else {
        BoltFile::open(path).context("it is neither a backup nor a whole etcd snapshot")?;
        ensure!(
            seal::is_sealed(metadata.len()),
            "the snapshot has no checksum; use a file from `snapshot save`"
        );
        io::copy(&mut file.take(SNAPSHOT_BYTES), &mut snapshot.writer()?)?;
        (None, Files::new())
    };
    match seal::check(&mut File::open(snapshot.path())?, false) {
        Err(FileError::Hash { .. } | FileError::NoHash) => {
            bail!("its snapshot is damaged: the SHA-256 does not match")
        }
        other => other?,
    }
    let status = status::of(&snapshot.path())?;
    let recipients = manifest.as_ref().map(|manifest| manifest.recipients.clone()).unwrap_or_default();
    Ok(Checked { manifest, files, snapshot, status, bytes: metadata.len(), recipients })
}

fn unpack(file: impl Read, snapshot: &Spool) -> Result<Files> {
    let mut tar = tar::Archive::new(GzDecoder::new(file));
    let mut files = Files::new();
    // In raw mode, the library does not read extension headers of unbounded size into memory.
    for (index, entry) in tar.entries()?.raw(true).enumerate() {
        let mut entry = entry?;
        let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        let most = if name == SNAPSHOT { SNAPSHOT_BYTES } else { SMALL_FILE_BYTES };
        ensure!(index < SMALL_FILES && entry.size() <= most, "it holds more than a backup can, at {name:?}");
        if name == SNAPSHOT {
            io::copy(&mut entry, &mut snapshot.writer()?)?;
        } else {
            entry.read_to_end(files.entry(name).or_default())?;
        }
    }
    // The decoder compares the CRC only at the end of the stream.
    let rest = io::copy(&mut tar.into_inner().take(SMALL_FILE_BYTES), &mut io::sink())?;
    ensure!(rest < SMALL_FILE_BYTES, "it has data after the end of the archive");
    Ok(files)
}

fn take_manifest(files: &mut Files) -> Result<Manifest> {
    let json = files.remove(MANIFEST).with_context(|| format!("the archive has no {MANIFEST}"))?;
    let manifest: Manifest = serde_json::from_slice(&json).context(MANIFEST)?;
    ensure!(
        matches!(manifest.format, FORMAT | FORMAT_WITH_KEYRING),
        "it has format {}; read it with balsa {}, which wrote it",
        manifest.format,
        manifest.version
    );
    for name in KEY_FILES {
        ensure!(files.contains_key(name), "the archive lacks {name}");
    }
    Ok(manifest)
}
