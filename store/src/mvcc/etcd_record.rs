//! A change as etcd stores it in its bucket `key`. Hashes and snapshot files both need these bytes.
//!
//! The key is `main` (8 bytes), `_` and `sub` (8 bytes), big endian, with `t` behind a delete. The value is an `mvccpb.KeyValue`;
//! that of a delete has only its key. Source: etcd v3.6 `server/storage/mvcc/revision.go`.

use balsa_wire::etcd::mvccpb::KeyValue;
use bytes::{Buf, BufMut, Bytes};
use prost::Message;

use super::codec::{Kind, Meta};
use crate::revision::Revision;

/// The bucket's name.
pub const KEY: &str = "key";

const REVISION_BYTES: usize = 8 + 1 + 8;
const SEPARATOR: u8 = b'_';
const TOMBSTONE: u8 = b't';

pub fn revision(revision: Revision) -> Vec<u8> {
    let mut out = Vec::with_capacity(REVISION_BYTES + 1);
    out.put_i64(revision.main);
    out.put_u8(SEPARATOR);
    out.put_i64(i64::from(revision.sub));
    out
}

/// A key of the bucket `key`.
pub fn change_key(at: Revision, kind: Kind) -> Vec<u8> {
    let mut out = revision(at);
    if kind == Kind::Delete {
        out.push(TOMBSTONE);
    }
    out
}

/// A value of the bucket `key`. A record without a key holds a place in the history (`--bump-revision`) and is empty.
pub fn change_value(at: Revision, meta: Meta, key: Bytes, value: Bytes) -> Vec<u8> {
    let kv = match meta.kind {
        Kind::Put if key.is_empty() => KeyValue::default(),
        Kind::Put => KeyValue {
            key,
            create_revision: meta.create_revision,
            mod_revision: at.main,
            version: meta.version,
            value,
            lease: meta.lease,
        },
        Kind::Delete => KeyValue { key, ..KeyValue::default() },
    };
    kv.encode_to_vec()
}

/// Also of the revisions in `meta`. `None` if the bytes are not one.
pub fn parse_revision(mut bytes: &[u8]) -> Option<(Revision, Kind)> {
    let kind = match bytes.len().checked_sub(REVISION_BYTES)? {
        0 => Kind::Put,
        1 if bytes.last() == Some(&TOMBSTONE) => Kind::Delete,
        _ => return None,
    };
    let main = bytes.get_i64();
    let separated = bytes.get_u8() == SEPARATOR;
    let sub = u32::try_from(bytes.get_i64()).ok()?;
    (separated && main >= 0).then_some((Revision::new(main, sub), kind))
}
