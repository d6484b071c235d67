//! Reads a range of keys as it was at a revision: the live keys, merged with those that have undo records.

use balsa_wire::archive::{RangeAtRequest, RangeAtResponse};

use super::undo::Restorer;
use super::{ArchiveError, policy, record};
use crate::backend::{Column, View};
use crate::key_range::{KeyRange, successor};
use crate::limits::{ARCHIVE_PAGE_BYTES, ARCHIVE_PAGE_RECORDS, ARCHIVE_SCAN_RECORDS};
use crate::mvcc::Version;
use crate::revision::Revision;

/// The view must not be older than the version. A key that changed between the two then has an undo record.
pub fn read(
    view: &dyn View,
    version: &Version,
    request: &RangeAtRequest,
) -> Result<RangeAtResponse, ArchiveError> {
    if request.revision > version.revision {
        return Err(ArchiveError::Future(version.revision));
    }
    let range = KeyRange::from_bytes(request.key.clone(), request.range_end.clone());
    policy::check_versions(&policy::load(view)?, &range, request.revision)?;
    let mut page = RangeAtResponse::default();
    if range.is_empty() {
        return Ok(page);
    }
    let range_end = range.end_bound();
    let end = range_end.as_ref().map_or(record::UNDOS_END.to_vec(), |end| record::undo_prefix(end));
    let mut changed = view.cursor(Column::Meta, &record::undo_prefix(range.start()), &end);
    let mut restorer = Restorer::new(view, &end)?;
    let (mut from, mut bytes) = (range.start().to_vec(), 0);
    for scanned in 0.. {
        changed.seek(&record::undo_prefix(&from))?;
        let next_changed = changed.item().map(|(at, _)| record::user_key(at)).transpose()?;
        let rest = KeyRange::new(&from, b"\0");
        let next_live = version
            .index
            .range(&rest, 1)
            .pop()
            .map(|(key, _)| key.to_vec())
            .filter(|key| range.contains(key));
        let Some(key) = next_changed.into_iter().chain(next_live).min() else { break };
        if page.kvs.len() >= page_records(request.limit)
            || bytes >= ARCHIVE_PAGE_BYTES
            || scanned >= ARCHIVE_SCAN_RECORDS
        {
            page.next_key = key.into();
            break;
        }
        let live = version.index.get(&key).map(|live| live.modified);
        if let Some(kv) = restorer.version_at(&key, Revision::last_of(request.revision), live)? {
            bytes += kv.key.len() + kv.value.len();
            page.kvs.push(kv);
        }
        from = successor(&key);
    }
    Ok(page)
}

pub(super) fn page_records(limit: u32) -> usize {
    if limit == 0 { ARCHIVE_PAGE_RECORDS } else { ARCHIVE_PAGE_RECORDS.min(limit as usize) }
}
