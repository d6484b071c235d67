//! Makes the data directory of a member of a new cluster from a snapshot file, a stock one or ours.
//!
//! History, leases, alarms, users and roles are kept; membership is what the caller says. The raft log begins behind the
//! restored state (see [`stored::Seed`]). The directory is built under another name and renamed when it is whole, so that
//! a restore that was cut short leaves nothing that a member would start from.
//! Source: etcd v3.6 `etcdutl/snapshot/v3_snapshot.go`.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use balsa_wire::store::MemberRecord;
use prost::Message;

use super::import::{self, Imported, KeyFilter};
use super::{BoltFile, FileError, seal};
use crate::backend::{Backend, BackendError, Column, RocksBackend, WriteBatch};
pub use crate::compat::snapshots::restore;
use crate::config::{self, ConfigError, Url};
use crate::consensus::MemberNode;
use crate::consensus::log_store;
use crate::consensus::stored::{self, SEED_PLACE, Seed};
use crate::data_dir::UNFINISHED_RESTORE;
use crate::membership::{self, id_file};
use crate::mvcc::codec::{self, Kind, Meta, Record};
use crate::mvcc::load;
use crate::revision::Revision;
use crate::scrub::digest::{self, Interrupted};

/// The snapshot to restore, and the member that it becomes.
#[derive(Debug, Clone)]
pub struct Options {
    pub snapshot: PathBuf,
    pub data_dir: PathBuf,
    pub name: String,
    pub initial_cluster: BTreeMap<String, Vec<Url>>,
    pub initial_cluster_token: String,
    pub initial_advertise_peer_urls: Vec<Url>,
    pub skip_hash_check: bool,
    /// Added to the revision, which is then marked as compacted: clients of the old cluster that come with a revision
    /// from after the snapshot are told to list again. 0: neither.
    pub bump_revision: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Restored {
    pub revision: i64,
    pub changes: u64,
    pub member_id: u64,
    pub cluster_id: u64,
}

#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    #[error(transparent)]
    Membership(#[from] ConfigError),
    #[error("{0}")]
    Seed(String),
    #[error("data-dir {0:?} not empty or could not be read")]
    NotEmpty(PathBuf),
    #[error(transparent)]
    File(#[from] FileError),
    #[error("the revision {revision} cannot be raised by {by}: revisions are 64-bit numbers")]
    TooHigh { revision: i64, by: u64 },
    #[error("the data directory {path} cannot be written")]
    DataDir { path: PathBuf, source: io::Error },
    #[error(transparent)]
    Log(#[from] log_store::OpenError),
}

impl From<BackendError> for RestoreError {
    fn from(error: BackendError) -> Self {
        RestoreError::File(error.into())
    }
}

/// Restores everything but the keys that `is_left_out` names. Their revisions still count.
pub fn restore_without(options: &Options, is_left_out: KeyFilter<'_>) -> Result<Restored, RestoreError> {
    config::check_named(&options.name, &options.initial_cluster, &options.initial_advertise_peer_urls)?;
    let file = open(options)?;
    let failed = |source| RestoreError::DataDir { path: options.data_dir.clone(), source };
    if !is_empty(&options.data_dir) {
        return Err(RestoreError::NotEmpty(options.data_dir.clone()));
    }
    let unfinished = options.data_dir.join(UNFINISHED_RESTORE);
    let _lock = prepare(&unfinished).map_err(failed)?;
    let restored = build(options, &file, &unfinished, is_left_out)?;
    std::fs::rename(&unfinished, options.data_dir.join("member")).map_err(failed)?;
    sync_dir(&options.data_dir).map_err(failed)?;
    Ok(restored)
}

fn open(options: &Options) -> Result<BoltFile, FileError> {
    let mut file = File::open(&options.snapshot).map_err(FileError::Read)?;
    seal::check(&mut file, options.skip_hash_check)?;
    BoltFile::of(file)
}

fn build(
    options: &Options,
    file: &BoltFile,
    dir: &Path,
    is_left_out: KeyFilter<'_>,
) -> Result<Restored, RestoreError> {
    let members = members(options);
    let member_id = id_of(options, &options.name);
    let cluster_id = membership::cluster_id(members.keys().copied());
    let seed = stored::seed(members.clone()).map_err(RestoreError::Seed)?;
    let backend: Arc<dyn Backend> = Arc::new(RocksBackend::open(&dir.join("state"), None)?);
    let Imported { mut revision, changes } = import::import_without(file, &*backend, is_left_out)?;
    let mut last = WriteBatch::default();
    if options.bump_revision > 0 {
        revision = bump(revision, options.bump_revision)?;
        mark_compacted(&mut last, revision);
    }
    place(&mut last, revision, &seed);
    table(&mut last, &members);
    backend.write(&last)?;
    record_hash(&backend)?;
    backend.sync()?;
    log_store::seed(&dir.join("wal"), (cluster_id, member_id), &seed)?;
    // So that a start need not repeat the flags, as etcd's documents leave them out then.
    id_file::write(dir, (cluster_id, member_id))
        .map_err(|source| RestoreError::DataDir { path: options.data_dir.clone(), source })?;
    Ok(Restored { revision, changes, member_id, cluster_id })
}

/// Members with different hashes refuse each other. Files that two members saved at one revision give the same hash.
fn record_hash(backend: &Arc<dyn Backend>) -> Result<(), BackendError> {
    let version = load::load(backend)?.version;
    let digest =
        match backend.read(|view| Ok(digest::of(view, &version, &mut || ControlFlow::Continue(()))))? {
            Ok(digest) => digest,
            Err(Interrupted::Unreadable(error)) => return Err(error),
            Err(Interrupted::Cancelled) => unreachable!("nothing cancels this read"),
        };
    let hash =
        crc32c::crc32c_append(crc32c::crc32c(&digest.encode_to_vec()), &version.revision.to_be_bytes());
    let mut batch = WriteBatch::default();
    batch.put(Column::Meta, load::RESTORE_HASH, codec::i64_value(hash.into()));
    backend.write(&batch)
}

fn id_of(options: &Options, name: &str) -> u64 {
    membership::member_id(&texts(options.initial_cluster.get(name)), &options.initial_cluster_token)
}

fn texts(urls: Option<&Vec<Url>>) -> Vec<String> {
    urls.into_iter().flatten().map(ToString::to_string).collect()
}

fn members(options: &Options) -> BTreeMap<u64, MemberNode> {
    let node = |(name, urls): (&String, &Vec<Url>)| {
        (id_of(options, name), MemberNode { name: name.clone(), peer_urls: texts(Some(urls)) })
    };
    options.initial_cluster.iter().map(node).collect()
}

/// Writes the table of members, as the first entry of a log would.
fn table(batch: &mut WriteBatch, members: &BTreeMap<u64, MemberNode>) {
    for (id, node) in members {
        let MemberNode { name, peer_urls } = node.clone();
        let record = MemberRecord { member_id: *id, name, peer_urls, ..Default::default() };
        batch.put(Column::Meta, load::member_key(*id), record.encode_to_vec());
    }
}

fn bump(revision: i64, by: u64) -> Result<i64, RestoreError> {
    revision.checked_add_unsigned(by).ok_or(RestoreError::TooHigh { revision, by })
}

/// The history gets a place holder at its new end, as stock's does: a record without a key, which no request can name.
fn mark_compacted(batch: &mut WriteBatch, revision: i64) {
    let at = Revision::new(revision, 0);
    let meta = Meta { kind: Kind::Put, create_revision: 0, version: 0, lease: 0 };
    batch.put(Column::Kv, codec::kv_key(b"", at), Record::encode(meta, b""));
    batch.put(Column::Log, codec::log_key(at), Record::encode(meta, b""));
    batch.put(Column::Meta, load::COMPACT_SCHEDULED, codec::i64_value(revision));
}

fn place(batch: &mut WriteBatch, revision: i64, seed: &Seed) {
    batch.put(Column::Meta, load::FORMAT_VERSION, codec::i64_value(load::FORMAT));
    batch.put(Column::Meta, load::REVISION, codec::i64_value(revision));
    // The state counts entries from 1.
    batch.put(Column::Meta, load::APPLIED_INDEX, codec::i64_value(SEED_PLACE.index as i64 + 1));
    batch.put(Column::Meta, load::APPLIED_LOG_ID, seed.log_id_record.clone());
    batch.put(Column::Meta, load::MEMBERSHIP, seed.membership.clone());
}

/// A new file system counts as empty, and so does what an interrupted restore has left.
fn is_empty(dir: &Path) -> bool {
    holds_only(dir, &["lost+found", UNFINISHED_RESTORE])
        && holds_only(&dir.join(UNFINISHED_RESTORE), &["state", "wal", id_file::FILE, id_file::UNFINISHED])
}

fn holds_only(dir: &Path, names: &[&str]) -> bool {
    match std::fs::read_dir(dir) {
        Ok(mut entries) => {
            entries.all(|entry| entry.is_ok_and(|entry| names.iter().any(|name| entry.file_name() == *name)))
        }
        Err(error) => error.kind() == io::ErrorKind::NotFound,
    }
}

/// Locks and empties the folder. It stays after a failure, so that no member starts there without data.
fn prepare(unfinished: &Path) -> io::Result<File> {
    make_private(unfinished)?;
    let lock = File::open(unfinished)?;
    lock.try_lock().map_err(|error| io::Error::other(format!("another restore may be running: {error}")))?;
    if id_file::read(unfinished)?.is_some_and(|found| found.has_started) {
        return Err(io::Error::other(format!("{} holds a member that has run", unfinished.display())));
    }
    for folder in ["state", "wal"].map(|name| unfinished.join(name)) {
        if folder.try_exists()? {
            std::fs::remove_dir_all(folder)?;
        }
    }
    Ok(lock)
}

fn make_private(dir: &Path) -> io::Result<()> {
    use std::os::unix::fs::DirBuilderExt;
    std::fs::DirBuilder::new().recursive(true).mode(0o700).create(dir)
}

fn sync_dir(dir: &Path) -> io::Result<()> {
    File::open(dir)?.sync_all()
}
