//! Paths in errors about an object.

use crate::limits;

/// A key of a map as a path shows it. Every value below the key gets a copy of the path, so a long key is cut.
pub(super) fn shown_key(key: &str) -> &str {
    &key[..key.floor_char_boundary(limits::SHOWN_KEY_BYTES)]
}

/// `spec.labels[app]`
pub(super) fn keyed(path: &str, key: &str) -> String {
    format!("{path}[{}]", shown_key(key))
}
