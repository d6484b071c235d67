//! Rebuilds the index from `log`, which holds the key and metadata of every retained change in order. The last change of a key
//! tells whether and how it lives.
//!
//! Changes are sorted by key in large batches, which are merged into the index. That is several times faster than inserting them one
//! by one. For a long history, two threads read and sort a half of the revisions each, and two merge a half of the keys each.

use std::cmp::Ordering;
use std::sync::Arc;
use std::sync::mpsc::sync_channel;

use super::codec::{self, Kind};
use super::load_batch::{Batch, Part, Sorted};
use super::read::{corrupt, log_record};
use super::{Index, Live};
use crate::backend::{Backend, BackendError, Column};
use crate::limits::{LOAD_ALONE_REVISIONS, LOAD_BYTES, LOAD_CHANGES, LOAD_RUN_CHANGES};
use crate::revision::Revision;

/// A batch drops its superseded changes when it has grown by this factor, so a history of few keys takes little memory.
const GROWTH: usize = 8;
/// One key in so many is looked at to find the middle one.
const SAMPLE_STEP: usize = 256;

/// In changes.
#[derive(Debug, Clone, Copy)]
struct Sizes {
    run: usize,
    batch: usize,
}

const SIZES: Sizes = Sizes { run: LOAD_RUN_CHANGES, batch: LOAD_CHANGES };

/// `newest` is the revision of the state.
pub fn load(backend: &dyn Backend, newest: i64) -> Result<Index, BackendError> {
    let oldest = backend.read(|view| {
        let mut cursor = view.cursor(Column::Log, &[], &[]);
        cursor.seek(&[])?;
        Ok(cursor.item().and_then(|(at, _)| codec::parse_log_key(at)).map_or(newest, |oldest| oldest.main))
    })?;
    if newest - oldest > LOAD_ALONE_REVISIONS {
        return in_halves(backend, oldest.midpoint(newest), SIZES);
    }
    replay(backend, Index::default(), 0)
}

/// Adds the changes from the revision `first` on to `index`.
pub fn replay(backend: &dyn Backend, mut index: Index, first: i64) -> Result<Index, BackendError> {
    let lower = codec::log_key(Revision::new(first, 0));
    read(backend, &lower, &[], SIZES, |batch| index = index.merged(overlaid(Part::default(), batch.all())))?;
    Ok(index)
}

fn in_halves(backend: &dyn Backend, middle: i64, sizes: Sizes) -> Result<Index, BackendError> {
    let middle = &codec::log_key(Revision::new(middle, 0))[..];
    std::thread::scope(|scope| {
        let halves = [(&[][..], middle), (middle, &[][..])].map(|(lower, upper)| {
            let (sender, batches) = sync_channel(0);
            scope.spawn(move || {
                // The receiver is gone only after an error of the other half.
                if let Err(error) = read(backend, lower, upper, sizes, |batch| drop(sender.send(Ok(batch)))) {
                    drop(sender.send(Err(error)));
                }
            });
            batches
        });
        let mut batches = halves.into_iter().flatten();
        let (mut indexes, mut border) = ([Index::default(), Index::default()], None);
        // Each merge makes the whole index anew, so it takes two batches at a time.
        while let Some(older) = batches.next() {
            let (older, newer) = (older?, batches.next().transpose()?.unwrap_or_default());
            let border = border.get_or_insert_with(|| middle_key(&older, &newer));
            let (older, newer) = (older.split(border), newer.split(border));
            std::thread::scope(|merging| {
                for (half, index) in indexes.iter_mut().enumerate() {
                    merging.spawn(move || *index = index.merged(overlaid(older[half], newer[half])));
                }
            });
        }
        let [lower, upper] = indexes;
        Ok(lower.followed_by(&upper))
    })
}

/// Returns a key that about half of the others precede. Any key gives the right index, and this one gives it soonest.
fn middle_key(one: &Sorted, other: &Sorted) -> Vec<u8> {
    let mut keys: Vec<_> = one.sample(SAMPLE_STEP).chain(other.sample(SAMPLE_STEP)).collect();
    keys.sort_unstable();
    keys.get(keys.len() / 2).map_or_else(Vec::new, |key| key.to_vec())
}

/// Hands out the changes in `[lower, upper)` in batches, the oldest first.
fn read(
    backend: &dyn Backend,
    lower: &[u8],
    upper: &[u8],
    sizes: Sizes,
    mut take: impl FnMut(Sorted),
) -> Result<(), BackendError> {
    backend.read(|view| {
        let (mut batch, mut tidy_at) = (Batch::default(), sizes.run);
        let mut cursor = view.bulk_cursor(Column::Log, lower, upper);
        cursor.seek(lower)?;
        while let Some((at, bytes)) = cursor.item() {
            let modified = codec::parse_log_key(at).ok_or_else(|| corrupt(Column::Log, at))?;
            let (meta, key) = log_record(at, bytes)?;
            let (create_revision, version, lease) = (meta.create_revision, meta.version, meta.lease);
            let live = (meta.kind == Kind::Put).then_some(Live { modified, create_revision, version, lease });
            batch.push(key, live);
            if batch.len() >= sizes.batch || batch.size_bytes() >= LOAD_BYTES {
                take(std::mem::take(&mut batch).sorted());
                tidy_at = sizes.run;
            } else if batch.len() == tidy_at {
                batch.drop_superseded();
                tidy_at = sizes.run.max(GROWTH * batch.len());
                if tidy_at > sizes.batch / 4 {
                    // Sorting so many changes twice would cost more than their memory is worth.
                    tidy_at = sizes.batch;
                    batch.reserve(sizes.batch, LOAD_BYTES);
                }
            }
            cursor.next()?;
        }
        take(batch.sorted());
        Ok(())
    })
}

/// Merges two batches. A key that both have takes its change from the newer one.
fn overlaid<'a>(older: Part<'a>, newer: Part<'a>) -> impl Iterator<Item = (Arc<[u8]>, Option<Live>)> {
    let (mut older, mut newer) = (older.changes().peekable(), newer.changes().peekable());
    let changes = std::iter::from_fn(move || {
        let (Some(old), Some(new)) = (older.peek(), newer.peek()) else {
            return older.next().or_else(|| newer.next());
        };
        match old.key.cmp(new.key) {
            Ordering::Less => older.next(),
            Ordering::Equal => older.next().and(newer.next()),
            Ordering::Greater => newer.next(),
        }
    });
    changes.map(|change| (Arc::from(change.key), change.live()))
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
            revisions in proptest::collection::vec((0u8..12, any::<bool>()), 0..60), middle in 0i64..64,
            run in 1usize..9, batch in 1usize..40,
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
            prop_assert_eq!(entries(in_halves(&*backend, middle, Sizes { run, batch })?), entries(version.index.clone()));
            prop_assert_eq!(entries(load(&*backend, version.revision)?), entries(version.index));
        }
    }
}
