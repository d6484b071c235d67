//! The keys and values of the archive. They live in the column family `meta`, behind all its other keys.
//!
//! | key | value |
//! |---|---|
//! | `~e`, revision | [`Entry`] |
//! | `~p` | the policy |
//! | `~u`, escaped key, revision | [`Undo`] |

use balsa_wire::archive::change::Kind;
use balsa_wire::archive::{Origin, Position};
use bytes::Bytes;
use prost::Message;

use crate::backend::{BackendError, Column, Cursor, View};
use crate::mvcc::read::corrupt;
use crate::mvcc::{codec, load};
use crate::revision::Revision;

pub const POLICY: &[u8] = b"~p";
const ENTRIES: &[u8] = b"~e";
const UNDOS: &[u8] = b"~u";
pub const UNDOS_END: &[u8] = b"~v";
pub const NEWEST: Revision = Revision::last_of(i64::MAX);

#[derive(Clone, PartialEq, Message)]
pub struct Entry {
    #[prost(bytes = "bytes", tag = "1")]
    pub key: Bytes,
    #[prost(enumeration = "Kind", tag = "2")]
    pub kind: i32,
    /// It is never lower than that of the entry before, even if a leader's clock is behind.
    #[prost(int64, tag = "3")]
    pub unix_ms: i64,
    #[prost(message, optional, tag = "4")]
    pub origin: Option<Origin>,
    /// The size of all earlier changes. The difference between two entries is the size of what lies between them.
    #[prost(uint64, tag = "5")]
    pub offset: u64,
    /// The size of this change's two records.
    #[prost(uint64, tag = "6")]
    pub bytes: u64,
}

/// The version that a change replaced. It has only `action` if the key did not exist, or if only origins are kept.
#[derive(Clone, PartialEq, Message)]
pub struct Undo {
    #[prost(int64, tag = "1")]
    pub mod_revision: i64,
    #[prost(int64, tag = "2")]
    pub create_revision: i64,
    #[prost(int64, tag = "3")]
    pub version: i64,
    #[prost(int64, tag = "4")]
    pub lease: i64,
    /// `packed` was compressed with the change's new value as its prefix.
    #[prost(bool, tag = "5")]
    pub is_difference: bool,
    /// One zstd frame.
    #[prost(bytes = "vec", tag = "6")]
    pub packed: Vec<u8>,
    /// It repeats the origin's, so that a search can skip a key's changes without reading their entries.
    #[prost(string, tag = "7")]
    pub action: String,
}

pub fn entry_key(at: Revision) -> Vec<u8> {
    [ENTRIES, &codec::log_key(at)].concat()
}

/// The part that all undo records of a key share.
pub fn undo_prefix(key: &[u8]) -> Vec<u8> {
    [UNDOS, &codec::kv_prefix(key)].concat()
}

pub fn undo_key(key: &[u8], at: Revision) -> Vec<u8> {
    [UNDOS, &codec::kv_prefix(key), &codec::log_key(at)].concat()
}

/// The user's key in the key of an undo record.
pub fn user_key(at: &[u8]) -> Result<Vec<u8>, BackendError> {
    let parsed = at.strip_prefix(UNDOS).and_then(codec::parse_kv_key);
    parsed.map(|(key, _)| key).ok_or_else(|| corrupt(Column::Meta, at))
}

/// The user's key that a record is about, or an empty one. Returns `None` if it is no record of the archive.
pub fn subject(at: &[u8], value: &[u8]) -> Option<Vec<u8>> {
    match at {
        POLICY => Some(Vec::new()),
        _ if at.starts_with(ENTRIES) => Some(Entry::decode(value).ok()?.key.into()),
        _ => user_key(at).ok(),
    }
}

/// The end of the view's last revision. Readers must ignore later records, which were written ahead of their batch.
pub fn newest(view: &dyn View) -> Result<Revision, BackendError> {
    Ok(Revision::last_of(load::number(view, load::REVISION)?.unwrap_or(0)))
}

/// The revision in the key of an entry or an undo record.
pub fn revision_in(at: &[u8]) -> Option<Revision> {
    codec::parse_log_key(at.last_chunk::<12>()?)
}

/// A cursor over the entries after a revision.
pub fn entries_after(view: &dyn View, revision: i64) -> Box<dyn Cursor + '_> {
    view.cursor(Column::Meta, &entry_key(Revision::last_of(revision)), &entry_key(NEWEST))
}

/// Decodes the entry or undo record under the cursor.
pub fn current<M: Message + Default>(cursor: &dyn Cursor) -> Result<Option<(Revision, M)>, BackendError> {
    let Some((at, bytes)) = cursor.item() else { return Ok(None) };
    revision_in(at).zip(M::decode(bytes).ok()).map(Some).ok_or_else(|| corrupt(Column::Meta, at))
}

pub fn entry(view: &dyn View, at: Revision) -> Result<Entry, BackendError> {
    let key = entry_key(at);
    view.get(Column::Meta, &key)?
        .and_then(|bytes| Entry::decode(bytes).ok())
        .ok_or_else(|| corrupt(Column::Meta, &key))
}

pub fn position(at: Revision) -> Position {
    Position { revision: at.main, sub: at.sub }
}

pub fn revision(position: Position) -> Revision {
    Revision::new(position.revision.max(0), position.sub)
}

/// The first key at or after `from` that has an undo record.
pub fn first_key_from(view: &dyn View, from: &[u8]) -> Result<Option<Vec<u8>>, BackendError> {
    let lower = undo_prefix(from);
    let mut cursor = view.cursor(Column::Meta, &lower, UNDOS_END);
    cursor.seek(&lower)?;
    cursor.item().map(|(at, _)| user_key(at)).transpose()
}
