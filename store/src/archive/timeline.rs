//! Searches the entries by time and by size, and removes the oldest.

use balsa_wire::archive::{Moment, Policy};

use super::record::{self, Entry};
use super::{ArchiveError, policy};
use crate::backend::{Backend, BackendError, Column, View, WriteBatch};
use crate::limits::{ARCHIVE_PAGE_BYTES, ARCHIVE_PAGE_RECORDS};
use crate::revision::Revision;

/// The newest entry, or an empty one.
pub(super) fn last(view: &dyn View, policy: &Policy) -> Result<Entry, BackendError> {
    let mut cursor = record::entries_after(view, policy::horizon(policy).revision);
    cursor.seek_for_prev(&record::entry_key(record::newest(view)?))?;
    Ok(record::current(&*cursor)?.map(|(_, entry)| entry).unwrap_or_default())
}

fn first_after(view: &dyn View, revision: i64) -> Result<Option<Entry>, BackendError> {
    let mut cursor = record::entries_after(view, revision);
    cursor.seek(&record::entry_key(Revision::last_of(revision)))?;
    Ok(record::current(&*cursor)?.map(|(_, entry)| entry))
}

pub fn bytes(view: &dyn View, policy: &Policy) -> Result<u64, BackendError> {
    let (first, last) = (first_after(view, policy::horizon(policy).revision)?, last(view, policy)?);
    Ok(first.map_or(0, |first| (last.offset + last.bytes).saturating_sub(first.offset)))
}

/// Finds the newest entry that `is_old`, which must hold for a leading part of them. Returns the horizon if there is none.
fn search(
    view: &dyn View,
    policy: &Policy,
    newest: i64,
    is_old: impl Fn(&Entry) -> bool,
) -> Result<Moment, BackendError> {
    let (mut found, mut high) = (policy::horizon(policy), newest);
    while found.revision < high {
        let middle = found.revision.midpoint(high);
        match first_after(view, middle)?.filter(&is_old) {
            Some(entry) => found = Moment { revision: middle + 1, unix_ms: entry.unix_ms },
            None => high = middle,
        }
    }
    Ok(found)
}

/// A revision at which the kept keys were as at that time.
pub fn revision_at(view: &dyn View, policy: &Policy, newest: i64, unix_ms: i64) -> Result<i64, ArchiveError> {
    let horizon = policy::horizon(policy);
    if unix_ms < horizon.unix_ms {
        return Err(ArchiveError::TooOld(horizon.revision));
    }
    let changed = search(view, policy, newest, |entry| entry.unix_ms <= unix_ms)?;
    // A rule may have begun after the last recorded change.
    let begun = policy.rules.iter().filter_map(|rule| rule.since).filter(|since| since.unix_ms < unix_ms);
    Ok(begun.map(|since| since.revision).fold(changed.revision, i64::max))
}

/// The next horizon if a limit is exceeded. It frees a hundredth of that limit, so that trims are rare.
pub fn due_horizon(view: &dyn View, newest: i64, now_ms: i64) -> Result<Option<Moment>, BackendError> {
    let policy = policy::load(view)?;
    let last = last(view, &policy)?;
    let exceeds = |entry: &Entry, percent: u128| {
        let age_ms = u128::try_from(now_ms - entry.unix_ms).unwrap_or(0);
        let bytes = u128::from((last.offset + last.bytes).saturating_sub(entry.offset));
        age_ms > u128::from(policy.max_age_seconds) * 10 * percent
            || bytes * 100 > u128::from(policy.max_bytes) * percent
    };
    let is_due =
        first_after(view, policy::horizon(&policy).revision)?.is_some_and(|first| exceeds(&first, 100));
    is_due.then(|| search(view, &policy, newest, |entry| exceeds(entry, 99))).transpose()
}

/// The horizon that leaves at most `bytes`, if the archive has more.
pub fn horizon_leaving(view: &dyn View, newest: i64, bytes: u64) -> Result<Option<Moment>, BackendError> {
    let policy = policy::load(view)?;
    let last = last(view, &policy)?;
    let found = search(view, &policy, newest, |entry| entry.offset + bytes < last.offset + last.bytes)?;
    Ok(Some(found).filter(|found| found.revision > policy::horizon(&policy).revision))
}

/// The horizon that drops the changes up to and including `revision`.
pub fn horizon_at(view: &dyn View, revision: i64) -> Result<Moment, BackendError> {
    let old = policy::horizon(&policy::load(view)?);
    let mut cursor = record::entries_after(view, old.revision);
    cursor.seek_for_prev(&record::entry_key(Revision::last_of(revision.max(old.revision))))?;
    let last = record::current::<Entry>(&*cursor)?;
    Ok(last.map_or(old, |(at, entry)| Moment { revision: at.main, unix_ms: entry.unix_ms }))
}

/// Removes one page of trimmed changes from `from` on. Returns where to go on, or `None` if there was nothing.
pub fn sweep(backend: &dyn Backend, from: Revision) -> Result<Option<Revision>, BackendError> {
    remove_page(backend, from, Revision::last_of(policy::horizon(&backend.read(policy::load)?).revision))
}

/// Removes the records that were written ahead of a batch that never followed.
pub(super) fn remove_unfinished(backend: &dyn Backend) -> Result<(), BackendError> {
    let newest = backend.read(record::newest)?;
    let mut from = newest;
    while let Some(reached) = remove_page(backend, from, record::NEWEST)? {
        from = reached;
    }
    // The replay writes them again, and they may be what filled the disk.
    if from != newest
        && let Err(error) = backend.defragment_column(Column::Meta)
    {
        tracing::warn!(
            error = &error as &dyn std::error::Error,
            "the space of unfinished records was not freed"
        );
    }
    Ok(())
}

fn remove_page(
    backend: &dyn Backend,
    from: Revision,
    end: Revision,
) -> Result<Option<Revision>, BackendError> {
    let mut batch = WriteBatch::default();
    let reached = backend.read(|view| {
        let (lower, mut reached) = (record::entry_key(from.min(end)), None);
        let mut cursor = view.cursor(Column::Meta, &lower, &record::entry_key(end));
        cursor.seek(&lower)?;
        while let Some((at, entry)) = record::current::<Entry>(&*cursor)?
            && batch.len() < ARCHIVE_PAGE_RECORDS
            && batch.size_bytes() < ARCHIVE_PAGE_BYTES
        {
            batch.delete(Column::Meta, record::entry_key(at));
            batch.delete(Column::Meta, record::undo_key(&entry.key, at));
            reached = Some(at);
            cursor.next()?;
        }
        Ok(reached)
    })?;
    if reached.is_some() {
        backend.write(&batch)?;
    }
    Ok(reached)
}
