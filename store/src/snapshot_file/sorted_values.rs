//! Returns the small values of a view in the order of their revisions.
//!
//! `kv` is ordered by key, so a lookup for each change would unpack a whole block for one value. This is an external merge sort
//! instead: one scan writes sorted runs to a spool, and reading merges them.
//! *Not* promised: that a value is here. The caller looks up the others.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::io::{self, BufReader, BufWriter, Read, Write};
use std::ops::Range;

use bytes::{Buf, BufMut, Bytes};

use super::FileError;
use super::spool::Spool;
use crate::backend::{Column, View};
use crate::limits::{SORT_BUFFER_BYTES, SORT_RUN_BYTES, SORT_RUNS, SORTED_VALUE_BYTES};
use crate::mvcc::codec::{self, Record};
use crate::mvcc::read::corrupt;
use crate::revision::Revision;

/// In a run, the revision and the length precede each value.
const HEAD_BYTES: usize = 8 + 4 + 4;
/// Scanned bytes between two checks that the client still waits.
const BYTES_PER_LOOK: usize = 1 << 20;

#[derive(Default)]
pub(crate) struct SortedValues<'a> {
    runs: Vec<Box<dyn io::BufRead + 'a>>,
    /// For each run with values left: the revision and length of the next one, and the run's number.
    heads: BinaryHeap<Reverse<(Revision, usize, usize)>>,
}

impl<'a> SortedValues<'a> {
    /// `spool` must be empty. Gives up once `wanted` says no.
    pub fn of(view: &dyn View, spool: &'a mut Spool, wanted: impl Fn() -> bool) -> Result<Self, FileError> {
        Self::in_runs_of(SORT_RUN_BYTES, view, spool, wanted)
    }

    fn in_runs_of(
        run_bytes: usize,
        view: &dyn View,
        spool: &'a mut Spool,
        wanted: impl Fn() -> bool,
    ) -> Result<Self, FileError> {
        let (mut run, mut spans, mut unchecked_bytes) = (Run::default(), Vec::<Range<u64>>::new(), 0);
        let mut cursor = view.bulk_cursor(Column::Kv, &[], &[]);
        cursor.seek(&[])?;
        while spans.len() < SORT_RUNS {
            let item = cursor.item();
            if let Some((at, record)) = item {
                let ((_, revision), value) = codec::split_kv_revision(at)
                    .zip(Record::payload(record))
                    .ok_or_else(|| corrupt(Column::Kv, at))?;
                run.push(revision, value);
                unchecked_bytes += at.len() + record.len();
            }
            if item.is_none() || run.bytes.len() >= run_bytes {
                let start = spans.last().map_or(0, |span| span.end);
                spans.push(start..start + run.bytes.len() as u64);
                run.spill(spool).map_err(FileError::Write)?;
            }
            if item.is_none() {
                break;
            }
            if unchecked_bytes >= BYTES_PER_LOOK {
                unchecked_bytes = 0;
                if !wanted() {
                    return Err(FileError::Unwanted);
                }
            }
            cursor.next()?;
        }
        Self::merge(spool, spans).map_err(FileError::Read)
    }

    fn merge(spool: &'a Spool, spans: Vec<Range<u64>>) -> io::Result<Self> {
        let mut values = Self::default();
        for (run, span) in spans.into_iter().enumerate() {
            values.runs.push(Box::new(BufReader::with_capacity(SORT_BUFFER_BYTES, spool.reader(span))));
            values.read_head(run)?;
        }
        Ok(values)
    }

    /// Revisions must ascend from call to call.
    pub fn take(&mut self, wanted: Revision) -> io::Result<Option<Bytes>> {
        while let Some(&Reverse((revision, length, run))) = self.heads.peek()
            && revision <= wanted
        {
            self.heads.pop();
            let mut value = vec![0; length];
            self.runs[run].read_exact(&mut value)?;
            self.read_head(run)?;
            if revision == wanted {
                return Ok(Some(value.into()));
            }
        }
        Ok(None)
    }

    fn read_head(&mut self, run: usize) -> io::Result<()> {
        if self.runs[run].fill_buf()?.is_empty() {
            return Ok(());
        }
        let mut head = [0; HEAD_BYTES];
        self.runs[run].read_exact(&mut head)?;
        let mut head = &head[..];
        self.heads.push(Reverse((
            Revision::new(head.get_i64(), head.get_u32()),
            head.get_u32() as usize,
            run,
        )));
        Ok(())
    }
}

/// Values with their heads, in the order of the scan.
#[derive(Default)]
struct Run {
    bytes: Vec<u8>,
    places: Vec<(Revision, Range<usize>)>,
}

impl Run {
    fn push(&mut self, revision: Revision, value: &[u8]) {
        if value.len() > SORTED_VALUE_BYTES {
            return;
        }
        let start = self.bytes.len();
        self.bytes.put_i64(revision.main);
        self.bytes.put_u32(revision.sub);
        self.bytes.put_u32(value.len() as u32);
        self.bytes.put_slice(value);
        self.places.push((revision, start..self.bytes.len()));
    }

    /// Writes the values in order, and empties the run.
    fn spill(&mut self, spool: &mut Spool) -> io::Result<()> {
        let mut out = BufWriter::with_capacity(SORT_BUFFER_BYTES, spool);
        self.places.sort_unstable_by_key(|(revision, _)| *revision);
        self.places.drain(..).try_for_each(|(_, place)| out.write_all(&self.bytes[place]))?;
        self.bytes.clear();
        out.flush()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::backend::{Backend, MemoryBackend};
    use crate::mvcc::write::Writer;
    use crate::mvcc::{KeyRange, history, load};

    #[test]
    fn small_values_equal_their_lookups_whatever_the_size_of_a_run() {
        let backend: Arc<dyn Backend> = Arc::new(MemoryBackend::new());
        let mut writer = Writer::new(load::load(&backend).unwrap().version, None);
        for number in 0..600_usize {
            writer.put(&[1, (number * 37) as u8], &vec![number as u8; number * 5], 0);
            writer.delete_range(&KeyRange::new(&[1, (number * 11) as u8], &[]));
            writer.finish(0);
        }
        writer.commit(|_| {}).unwrap();
        let check = |view: &dyn View, run_bytes| {
            let mut spool = Spool::new(tempfile::tempfile().unwrap());
            let mut values = SortedValues::in_runs_of(run_bytes, view, &mut spool, || true).unwrap();
            let (mut small, mut found) = (0, 0);
            history::each::<FileError>(view, i64::MAX, &mut |change| {
                let stored = change.value(view)?;
                small += usize::from(stored.len() <= SORTED_VALUE_BYTES);
                if let Some(value) = values.take(change.at).unwrap() {
                    assert_eq!(value, stored);
                    found += 1;
                }
                Ok(())
            })
            .unwrap();
            assert_eq!(found, if run_bytes == 1 { SORT_RUNS } else { small });
        };
        for run_bytes in [1, 10_000, SORT_RUN_BYTES] {
            backend.view(&mut |view| check(view, run_bytes)).unwrap();
        }
    }
}
