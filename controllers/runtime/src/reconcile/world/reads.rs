//! Counts the rows that a controller reads, so that tests can find scans and undeclared sources.

use std::cell::RefCell;
use std::collections::BTreeMap;

thread_local! {
    /// `None` outside of [`count_reads`].
    static READS: RefCell<Option<BTreeMap<&'static str, usize>>> = const { RefCell::new(None) };
}

/// Tables and the graph call this at each read.
pub(super) fn note_read(kind: &'static str, rows: usize) {
    READS.with_borrow_mut(|reads| {
        if let Some(reads) = reads {
            *reads.entry(kind).or_default() += rows;
        }
    });
}

/// Runs `work`, and also returns how many rows of each kind it read.
pub fn count_reads<T>(work: impl FnOnce() -> T) -> (T, BTreeMap<&'static str, usize>) {
    let outer = READS.replace(Some(BTreeMap::new()));
    let result = work();
    let reads = READS.replace(outer).unwrap_or_default();
    reads.iter().for_each(|(kind, rows)| note_read(kind, *rows));
    (result, reads)
}
