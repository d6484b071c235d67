//! Rebuilds the index from `log`, which holds the key and metadata of every retained change in order. The last change of a key
//! tells whether and how it lives.
//!
//! Changes are sorted by key in batches, which is several times faster than inserting them one by one. Two threads read and sort
//! the halves of a long history.

use std::sync::Arc;
use std::sync::mpsc::sync_channel;

use super::codec::{self, Kind};
use super::read::{corrupt, log_record};
use super::{Index, Live};
use crate::backend::{Backend, BackendError, Column};
use crate::limits::{LOAD_ALONE_REVISIONS, LOAD_CHANGES};
use crate::revision::Revision;

type Change = (Arc<[u8]>, Option<Live>);
/// Sorted by key, with the last change of each.
type Batch = Vec<Change>;

/// `newest` is the revision of the state.
pub fn load(backend: &dyn Backend, newest: i64) -> Result<Index, BackendError> {
    let oldest = backend.read(|view| {
        let mut cursor = view.cursor(Column::Log, &[], &[]);
        cursor.seek(&[])?;
        Ok(cursor.item().and_then(|(at, _)| codec::parse_log_key(at)).map_or(newest, |oldest| oldest.main))
    })?;
    if newest - oldest > LOAD_ALONE_REVISIONS {
        return in_halves(backend, oldest.midpoint(newest), LOAD_CHANGES);
    }
    let mut index = Index::default();
    read(backend, &[], &[], LOAD_CHANGES, |batch| index = index.merged(batch))?;
    Ok(index)
}

fn in_halves(backend: &dyn Backend, middle: i64, batch_changes: usize) -> Result<Index, BackendError> {
    let middle = &codec::log_key(Revision::new(middle, 0))[..];
    std::thread::scope(|scope| {
        let halves = [(&[][..], middle), (middle, &[][..])].map(|(lower, upper)| {
            let (sender, batches) = sync_channel(0);
            scope.spawn(move || {
                // The receiver is gone only after an error of the other half.
                if let Err(error) =
                    read(backend, lower, upper, batch_changes, |batch| drop(sender.send(Ok(batch))))
                {
                    drop(sender.send(Err(error)));
                }
            });
            batches
        });
        let (mut index, mut batches) = (Index::default(), halves.into_iter().flatten());
        // Each merge makes the whole index anew, so it takes two batches at a time.
        while let Some(older) = batches.next() {
            index = index.merged(overlaid(older?, batches.next().transpose()?.unwrap_or_default()));
        }
        Ok(index)
    })
}

/// Hands out the changes in `[lower, upper)` in batches, the oldest first.
fn read(
    backend: &dyn Backend,
    lower: &[u8],
    upper: &[u8],
    batch_changes: usize,
    mut take: impl FnMut(Batch),
) -> Result<(), BackendError> {
    backend.read(|view| {
        let mut changes = Vec::new();
        let mut cursor = view.bulk_cursor(Column::Log, lower, upper);
        cursor.seek(lower)?;
        while let Some((at, bytes)) = cursor.item() {
            let modified = codec::parse_log_key(at).ok_or_else(|| corrupt(Column::Log, at))?;
            let (meta, key) = log_record(at, bytes)?;
            let (create_revision, version, lease) = (meta.create_revision, meta.version, meta.lease);
            let live = (meta.kind == Kind::Put).then_some(Live { modified, create_revision, version, lease });
            changes.push((Arc::from(key), live));
            if changes.len() == batch_changes {
                take(sorted(std::mem::take(&mut changes)));
            }
            cursor.next()?;
        }
        take(sorted(changes));
        Ok(())
    })
}

fn sorted(mut changes: Vec<Change>) -> Batch {
    changes.sort_by(|(a, _), (b, _)| a.cmp(b));
    changes.dedup_by(|later, kept| {
        let is_same = later.0 == kept.0;
        if is_same {
            kept.1 = later.1;
        }
        is_same
    });
    changes
}

/// Merges two batches. A key that both have takes its change from `newer`.
fn overlaid(older: Batch, newer: Batch) -> impl Iterator<Item = Change> {
    let (mut older, mut newer) = (older.into_iter().peekable(), newer.into_iter().peekable());
    std::iter::from_fn(move || {
        let Some((next, _)) = newer.peek() else { return older.next() };
        older.next_if(|(key, _)| key < next).or_else(|| {
            let change = newer.next()?;
            older.next_if(|(key, _)| *key == change.0);
            Some(change)
        })
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::backend::MemoryBackend;
    use crate::mvcc::KeyRange;
    use crate::mvcc::write::Writer;

    proptest! {
        #[test]
        fn any_split_gives_the_index_that_the_writer_had(
            revisions in proptest::collection::vec((0u8..12, any::<bool>()), 0..60), middle in 0i64..64, batch_changes in 1usize..9,
        ) {
            let backend: Arc<dyn Backend> = Arc::new(MemoryBackend::new());
            let mut writer = Writer::new(crate::mvcc::load::load(&backend)?.version, None);
            for (key, is_put) in revisions {
                if is_put {
                    [key, key + 1].iter().for_each(|key| writer.put(&[*key], b"v", 0));
                } else {
                    writer.delete_range(&KeyRange::new(&[key], &[key + 2]));
                }
                writer.finish(0);
            }
            let version = writer.commit(|_| {})?;
            let entries = |index: Index| index.range(&KeyRange::all(), 0);
            prop_assert_eq!(entries(in_halves(&*backend, middle, batch_changes)?), entries(version.index.clone()));
            prop_assert_eq!(entries(load(&*backend, version.revision)?), entries(version.index));
        }
    }
}
