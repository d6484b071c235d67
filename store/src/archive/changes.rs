//! Lists changes, newest first: those of one key with their values, or those of all keys.

use balsa_wire::archive::change::Kind;
use balsa_wire::archive::{Change, ChangesRequest, ChangesResponse, Keep, Policy, Position};
use prost::Message;

use super::range_at::page_records;
use super::record::{self, Entry, Undo};
use super::undo::Restorer;
use super::{ArchiveError, policy};
use crate::backend::{BackendError, Column, View};
use crate::limits::{ARCHIVE_PAGE_BYTES, ARCHIVE_PAGE_RECORDS, ARCHIVE_SCAN_RECORDS};
use crate::revision::Revision;

pub fn read(view: &dyn View, request: &ChangesRequest) -> Result<ChangesResponse, ArchiveError> {
    read_under(view, &policy::load(view)?, request)
}

/// `policy` is that of the view.
pub fn read_under(
    view: &dyn View,
    policy: &Policy,
    request: &ChangesRequest,
) -> Result<ChangesResponse, ArchiveError> {
    let from = request.from.map_or(record::NEWEST, record::revision).min(record::newest(view)?);
    if request.key.is_empty() {
        of_all(view, policy, request, from)
    } else {
        of_key(view, policy, request, from)
    }
}

fn of_all(
    view: &dyn View,
    policy: &Policy,
    request: &ChangesRequest,
    from: Revision,
) -> Result<ChangesResponse, ArchiveError> {
    let mut page = ChangesResponse { since: policy.horizon, ..ChangesResponse::default() };
    let mut cursor =
        record::entries_after(view, policy::horizon(policy).revision.max(request.after_revision));
    cursor.seek_for_prev(&record::entry_key(from))?;
    let (part, mut scanned, mut bytes) = (&request.key_part[..], 0, 0);
    while let Some((at, entry)) = record::current::<Entry>(&*cursor)?
        && entry.unix_ms >= request.since_unix_ms
    {
        if page.changes.len() >= page_records(request.limit)
            || scanned >= ARCHIVE_SCAN_RECORDS
            || bytes >= ARCHIVE_PAGE_BYTES
        {
            page.next = Some(record::position(at));
            break;
        }
        (scanned, bytes) = (scanned + 1, bytes + entry.key.len());
        let (keep, since) = policy::kept(policy, &entry.key);
        let has_part = part.is_empty() || entry.key.windows(part.len()).any(|window| window == part);
        let is_wanted =
            has_part && !entry.origin.as_ref().is_some_and(|origin| skips(request, &origin.action));
        if is_wanted && !entry.key.is_empty() && keep != Keep::Nothing && at.main > since.revision {
            page.changes.push(change(at, entry));
        }
        cursor.prev()?;
    }
    Ok(page)
}

fn of_key(
    view: &dyn View,
    policy: &Policy,
    request: &ChangesRequest,
    from: Revision,
) -> Result<ChangesResponse, ArchiveError> {
    let key = &request.key;
    let (keep, since) = policy::kept(policy, key);
    if keep == Keep::Nothing {
        return Err(ArchiveError::NotKept);
    }
    let mut page = ChangesResponse { since: Some(since), ..ChangesResponse::default() };
    let (after, end) = (
        Revision::last_of(since.revision.max(request.after_revision)),
        record::undo_key(key, record::NEWEST),
    );
    let mut cursor = view.cursor(Column::Meta, &record::undo_key(key, after), &end);
    cursor.seek_for_prev(&record::undo_key(key, from))?;
    let mut restorer = Restorer::new(view, &end)?;
    let mut bytes = 0;
    let mut skipped = 0;
    // The version after the current change, if the next change was read.
    let mut known = None;
    while let Some((at, undo)) = record::current::<Undo>(&*cursor)? {
        if skips(request, &undo.action) && skipped < ARCHIVE_SCAN_RECORDS {
            (known, skipped) = (None, skipped + 1);
            cursor.prev()?;
            continue;
        }
        let mut change = change(at, record::entry(view, at)?);
        if change.unix_ms < request.since_unix_ms {
            break;
        }
        if page.changes.len() >= page_records(request.limit)
            || bytes >= ARCHIVE_PAGE_BYTES
            || skipped >= ARCHIVE_SCAN_RECORDS
        {
            page.next = change.position;
            break;
        }
        if request.with_values && keep == Keep::Versions {
            change.after = match known.take() {
                Some(version) => version,
                None => restorer.version_at(key, at, (change.kind() != Kind::Deleted).then_some(at))?,
            };
            change.before = restorer.before(key, &undo, change.after.as_ref())?;
            known = Some(change.before.clone());
        }
        bytes += change.encoded_len();
        page.changes.push(change);
        cursor.prev()?;
    }
    Ok(page)
}

fn skips(request: &ChangesRequest, action: &str) -> bool {
    !action.is_empty() && action == request.except_action
}

/// One page of the key's oldest records in a span of revisions. It includes those that the policy hides.
pub fn oldest(view: &dyn View, key: &[u8], from: i64, through: i64) -> Result<Vec<Position>, BackendError> {
    let lower = record::undo_key(key, Revision::new(from, 0));
    let mut cursor = view.cursor(Column::Meta, &lower, &record::undo_key(key, Revision::last_of(through)));
    cursor.seek(&lower)?;
    let mut positions = Vec::new();
    while let Some((at, _)) = record::current::<Undo>(&*cursor)?
        && positions.len() < ARCHIVE_PAGE_RECORDS
        && positions.len() * key.len() < ARCHIVE_PAGE_BYTES
    {
        positions.push(record::position(at));
        cursor.next()?;
    }
    Ok(positions)
}

fn change(at: Revision, Entry { key, kind, unix_ms, origin, .. }: Entry) -> Change {
    Change { key, position: Some(record::position(at)), kind, unix_ms, origin, before: None, after: None }
}
