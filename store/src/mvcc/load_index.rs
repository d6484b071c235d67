//! Rebuilds the index from `log`, which holds the key and metadata of every retained change in order. The last change of a key
//! tells whether and how it lives.
//!
//! Changes are sorted by key in short runs, which are then merged. That is several times faster than inserting them one by one, and
//! needs no second copy of them as one long sort would. Two threads read and sort the halves of a long history.

use std::cmp::{Ordering, Reverse};
use std::collections::BinaryHeap;
use std::collections::binary_heap::PeekMut;
use std::sync::Arc;
use std::sync::mpsc::sync_channel;

use super::codec::{self, Kind};
use super::read::{corrupt, log_record};
use super::{Index, Live};
use crate::backend::{Backend, BackendError, Column};
use crate::limits::{LOAD_ALONE_REVISIONS, LOAD_CHANGES, LOAD_RUN_CHANGES};
use crate::revision::Revision;

type Change = (Arc<[u8]>, Option<Live>);
/// Sorted by key, with the last change of each.
type Run = Vec<Change>;
/// The oldest run comes first.
type Batch = Vec<Run>;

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
    let mut index = Index::default();
    read(backend, &[], &[], SIZES, |batch| index = index.merged(overlaid(batch)))?;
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
        let (mut index, mut batches) = (Index::default(), halves.into_iter().flatten());
        // Each merge makes the whole index anew, so it takes two batches at a time.
        while let Some(older) = batches.next() {
            let mut runs = older?;
            runs.extend(batches.next().transpose()?.unwrap_or_default());
            index = index.merged(overlaid(runs));
        }
        Ok(index)
    })
}

/// Hands out the changes in `[lower, upper)` in batches, the oldest first.
fn read(
    backend: &dyn Backend,
    lower: &[u8],
    upper: &[u8],
    sizes: Sizes,
    mut take: impl FnMut(Batch),
) -> Result<(), BackendError> {
    backend.read(|view| {
        let (mut changes, mut batch, mut held) = (Vec::new(), Batch::new(), 0);
        let mut cursor = view.bulk_cursor(Column::Log, lower, upper);
        cursor.seek(lower)?;
        while let Some((at, bytes)) = cursor.item() {
            let modified = codec::parse_log_key(at).ok_or_else(|| corrupt(Column::Log, at))?;
            let (meta, key) = log_record(at, bytes)?;
            let (create_revision, version, lease) = (meta.create_revision, meta.version, meta.lease);
            let live = (meta.kind == Kind::Put).then_some(Live { modified, create_revision, version, lease });
            changes.push((Arc::from(key), live));
            if changes.len() == sizes.run {
                let run = take_run(&mut changes);
                held += run.len();
                batch.push(run);
            }
            if held >= sizes.batch {
                take(std::mem::take(&mut batch));
                held = 0;
            }
            cursor.next()?;
        }
        batch.push(take_run(&mut changes));
        take(batch);
        Ok(())
    })
}

/// Empties `changes`, whose memory serves the next run.
fn take_run(changes: &mut Vec<Change>) -> Run {
    changes.sort_by(|(a, _), (b, _)| a.cmp(b));
    changes.dedup_by(|later, kept| {
        let is_same = later.0 == kept.0;
        if is_same {
            kept.1 = later.1;
        }
        is_same
    });
    let mut run = Run::with_capacity(changes.len());
    run.append(changes);
    run
}

/// Merges runs. A key that several have takes its change from the newest.
fn overlaid(runs: Batch) -> impl Iterator<Item = Change> {
    let rests = runs.into_iter().enumerate().filter(|(_, run)| !run.is_empty());
    let mut rests: BinaryHeap<_> =
        rests.map(|(number, run)| Rest { number, changes: run.into_iter() }).collect();
    let mut changes = std::iter::from_fn(move || {
        let mut rest = rests.peek_mut()?;
        // An empty rest has no key to be ordered by, so it leaves the heap before it is emptied.
        if rest.changes.len() == 1 { PeekMut::pop(rest).changes.next() } else { rest.changes.next() }
    })
    .peekable();
    std::iter::from_fn(move || {
        let newest = changes.next()?;
        while changes.next_if(|(key, _)| *key == newest.0).is_some() {}
        Some(newest)
    })
}

/// Holds the changes of one run that are not merged yet, and is never empty.
/// The heap yields the run with the least next key first. Among equal keys it yields the newest run.
struct Rest {
    number: usize,
    changes: std::vec::IntoIter<Change>,
}

impl Rest {
    fn rank(&self) -> (Reverse<&[u8]>, usize) {
        (Reverse(&self.changes.as_slice()[0].0), self.number)
    }
}

impl Ord for Rest {
    fn cmp(&self, other: &Self) -> Ordering {
        self.rank().cmp(&other.rank())
    }
}

impl PartialOrd for Rest {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Rest {
    fn eq(&self, other: &Self) -> bool {
        self.rank() == other.rank()
    }
}

impl Eq for Rest {}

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
