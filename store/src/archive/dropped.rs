//! Erases the values of changes that a later rule no longer keeps. No read reaches those again, so each member does it by itself.
//!
//! The emptied records stay until they age out, because sizes are computed from their entries, and `forget` looks for them.

use balsa_wire::archive::{Keep, Policy};

use super::{policy, record};
use crate::backend::{Backend, BackendError, Column, WriteBatch};
use crate::limits::{ARCHIVE_PAGE_BYTES, ARCHIVE_SCAN_RECORDS};

/// Whether this entry or undo record is of a change that was trimmed, or that its rule no longer keeps.
pub fn is_dropped(policy: &Policy, at: &[u8], value: &[u8]) -> bool {
    let key = record::subject(at, value).filter(|key| !key.is_empty());
    key.zip(record::revision_in(at)).is_some_and(|(key, revision)| {
        let (keep, since) = policy::kept(policy, &key);
        keep == Keep::Nothing || revision.main <= since.revision
    })
}

/// Handles one page of the keys with `prefix`. Returns the `from` of the next page, if there is one.
pub fn erase_page(
    backend: &dyn Backend,
    prefix: &[u8],
    from: Option<Vec<u8>>,
) -> Result<Option<Vec<u8>>, BackendError> {
    let from = from.unwrap_or_else(|| record::undo_prefix(prefix));
    let mut batch = WriteBatch::default();
    let next = backend.read(|view| {
        let policy = policy::load(view)?;
        let live = policy::horizon(&policy).revision + 1..=record::newest(view)?.main;
        let mut cursor = view.cursor(Column::Meta, &from, record::UNDOS_END);
        cursor.seek(&from)?;
        let mut records = 0;
        let mut bytes = 0;
        while let Some((at, value)) = cursor.item()
            && record::user_key(at)?.starts_with(prefix)
        {
            if records >= ARCHIVE_SCAN_RECORDS || bytes >= ARCHIVE_PAGE_BYTES {
                return Ok(Some(at.to_vec()));
            }
            records += 1;
            bytes += at.len() + value.len();
            // Earlier records are being swept. Later ones were written ahead of their batch, which may bring their rule.
            let is_live = record::revision_in(at).is_some_and(|revision| live.contains(&revision.main));
            if is_live && !value.is_empty() && is_dropped(&policy, at, value) {
                batch.put(Column::Meta, at.to_vec(), Vec::new());
            }
            cursor.next()?;
        }
        Ok(None)
    })?;
    if !batch.is_empty() {
        backend.write(&batch)?;
    }
    Ok(next)
}
