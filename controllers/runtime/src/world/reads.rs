//! Checks in tests that a controller reads only the sources that it declares, and counts the rows that it reads.
//!
//! A table that no running controller declares is not fed, and an empty table looks as if nothing existed. So every script
//! runs its controllers through [`as_declared`].

use std::cell::RefCell;
use std::collections::BTreeMap;

use super::Source;

thread_local! {
    static READS: RefCell<BTreeMap<&'static str, usize>> = RefCell::default();
}

/// Tables and the graph call this at each read.
pub fn note_read(kind: &'static str, rows: usize) {
    READS.with_borrow_mut(|reads| *reads.entry(kind).or_default() += rows);
}

/// Runs `work`, and also returns how many rows of each kind it read.
pub fn count_reads<T>(work: impl FnOnce() -> T) -> (T, BTreeMap<&'static str, usize>) {
    let outer = READS.take();
    let result = work();
    let reads = READS.replace(outer);
    reads.iter().for_each(|(kind, rows)| note_read(kind, *rows));
    (result, reads)
}

/// Runs `work`, and fails if it reads a source that `controller` does not declare.
pub fn as_declared<T>(controller: &str, work: impl FnOnce() -> T) -> T {
    let (result, reads) = count_reads(work);
    let read = Source::ALL.iter().filter(|source| reads.contains_key(source.kind()));
    read.for_each(|source| assert_declared(controller, *source));
    result
}

pub fn assert_declared(controller: &str, source: Source) {
    let declared = crate::catalog::sources(controller);
    assert!(
        declared.contains(&source),
        "{controller} looks at {source:?}: add it to its line in the catalog"
    );
}
