//! A state that is only read, with later writes kept in memory on top of it.
//!
//! Memory grows with the writes and not with the state, which may have gigabytes.

use std::path::Path;
use std::sync::Arc;

use balsa_store::backend::{
    Backend, BackendError, BackendSize, Change, Column, Cursor, MemoryBackend, View, WriteBatch,
};
use bytes::Bytes;
use imbl::OrdSet;
use parking_lot::Mutex;

const READ_ONLY: &str = "an inspected state has no files of its own";

/// The keys that were put or deleted, by column. Their records in the base no longer count.
type Covered = [OrdSet<Bytes>; Column::ALL.len()];

#[derive(Debug)]
pub struct Overlay {
    base: Arc<dyn Backend>,
    top: Mutex<(MemoryBackend, Covered)>,
}

impl Overlay {
    pub fn new(base: Arc<dyn Backend>) -> Self {
        Overlay { base, top: Mutex::default() }
    }
}

impl Backend for Overlay {
    fn get(&self, column: Column, key: &[u8]) -> Result<Option<Bytes>, BackendError> {
        let (top, covered) = &*self.top.lock();
        if covered[column as usize].contains(key) { top.get(column, key) } else { self.base.get(column, key) }
    }

    fn write(&self, batch: &WriteBatch) -> Result<(), BackendError> {
        let (top, covered) = &mut *self.top.lock();
        for Change::Put { column, key, .. } | Change::Delete { column, key } in batch.changes() {
            covered[*column as usize].insert(key.clone());
        }
        top.write(batch)
    }

    fn view(&self, read: &mut dyn FnMut(&dyn View)) -> Result<(), BackendError> {
        let (top, covered) = {
            let (top, covered) = &*self.top.lock();
            (top.fork(), covered.clone())
        };
        self.base.read(|base| top.view(&mut |top| read(&OverlayView { base, top, covered: &covered })))
    }

    fn sync(&self) -> Result<(), BackendError> {
        Err(BackendError::Write { source: READ_ONLY.into() })
    }

    fn checkpoint(&self, dir: &Path) -> Result<(), BackendError> {
        Err(BackendError::Checkpoint { path: dir.into(), source: READ_ONLY.into() })
    }

    fn install(&self, dir: &Path) -> Result<Arc<dyn Backend>, BackendError> {
        Err(BackendError::Install { path: dir.into(), source: READ_ONLY.into() })
    }

    fn defragment(&self) -> Result<(), BackendError> {
        Err(BackendError::Write { source: READ_ONLY.into() })
    }

    fn size(&self) -> BackendSize {
        self.base.size()
    }
}

struct OverlayView<'a> {
    base: &'a dyn View,
    top: &'a dyn View,
    covered: &'a Covered,
}

impl View for OverlayView<'_> {
    fn get(&self, column: Column, key: &[u8]) -> Result<Option<Bytes>, BackendError> {
        let side = if self.covered[column as usize].contains(key) { self.top } else { self.base };
        side.get(column, key)
    }

    fn cursor(&self, column: Column, lower: &[u8], upper: &[u8]) -> Box<dyn Cursor + '_> {
        Box::new(OverlayCursor {
            sides: [self.base.cursor(column, lower, upper), self.top.cursor(column, lower, upper)],
            covered: &self.covered[column as usize],
            direction: Direction::Forward,
        })
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Direction {
    Forward,
    Backward,
}

/// Invariant: one side stands on the current key, and the other on its next key in `direction`, if it has one.
struct OverlayCursor<'a> {
    /// The base, then the top.
    sides: [Box<dyn Cursor + 'a>; 2],
    covered: &'a OrdSet<Bytes>,
    direction: Direction,
}

impl OverlayCursor<'_> {
    fn current_side(&self) -> Option<usize> {
        let keys = (0..2).filter_map(|side| Some((self.sides[side].item()?.0, side)));
        let nearest = if self.direction == Direction::Forward { keys.min() } else { keys.max() };
        nearest.map(|(_, side)| side)
    }

    fn advance(&mut self, side: usize) -> Result<(), BackendError> {
        if self.direction == Direction::Forward { self.sides[side].next() } else { self.sides[side].prev() }
    }

    fn skip_covered(&mut self, direction: Direction) -> Result<(), BackendError> {
        self.direction = direction;
        while self.sides[0].item().is_some_and(|(key, _)| self.covered.contains(key)) {
            self.advance(0)?;
        }
        Ok(())
    }

    fn step(&mut self, direction: Direction) -> Result<(), BackendError> {
        if direction != self.direction
            && let Some(key) = self.item().map(|(key, _)| key.to_vec())
        {
            match direction {
                Direction::Forward => self.seek(&key)?,
                Direction::Backward => self.seek_for_prev(&key)?,
            }
        }
        let Some(side) = self.current_side() else { return Ok(()) };
        self.advance(side)?;
        self.skip_covered(direction)
    }
}

impl Cursor for OverlayCursor<'_> {
    fn seek(&mut self, key: &[u8]) -> Result<(), BackendError> {
        self.sides.iter_mut().try_for_each(|side| side.seek(key))?;
        self.skip_covered(Direction::Forward)
    }

    fn seek_for_prev(&mut self, key: &[u8]) -> Result<(), BackendError> {
        self.sides.iter_mut().try_for_each(|side| side.seek_for_prev(key))?;
        self.skip_covered(Direction::Backward)
    }

    fn seek_to_last(&mut self) -> Result<(), BackendError> {
        self.sides.iter_mut().try_for_each(|side| side.seek_to_last())?;
        self.skip_covered(Direction::Backward)
    }

    fn next(&mut self) -> Result<(), BackendError> {
        self.step(Direction::Forward)
    }

    fn prev(&mut self) -> Result<(), BackendError> {
        self.step(Direction::Backward)
    }

    fn item(&self) -> Option<(&[u8], &[u8])> {
        self.sides[self.current_side()?].item()
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    fn write(backend: &dyn Backend, changes: &[(u8, Option<u8>)]) {
        let mut batch = WriteBatch::default();
        for (key, value) in changes {
            match value {
                Some(value) => batch.put(Column::Kv, vec![*key], vec![*value]),
                None => batch.delete(Column::Kv, vec![*key]),
            }
        }
        backend.write(&batch).expect("writes");
    }

    fn walk(backend: &dyn Backend, moves: &[(u8, u8)]) -> Vec<String> {
        let seen = backend.read(|view| {
            let (mut cursor, mut seen) = (view.cursor(Column::Kv, &[1], &[11]), Vec::new());
            for (kind, key) in moves {
                match kind {
                    0 => cursor.seek(&[*key])?,
                    1 => cursor.seek_for_prev(&[*key])?,
                    2 => cursor.seek_to_last()?,
                    3..6 => cursor.next()?,
                    _ => cursor.prev()?,
                }
                let got = (view.get(Column::Kv, &[*key])?, backend.get(Column::Kv, &[*key])?);
                seen.push(format!("{:?} {got:?}", cursor.item()));
            }
            Ok(seen)
        });
        seen.expect("reads")
    }

    proptest! {
        #[test]
        fn it_reads_like_one_state_with_all_writes(
            early in vec((0..12u8, any::<Option<u8>>()), 0..20),
            late in vec((0..12u8, any::<Option<u8>>()), 0..10),
            moves in vec((0..9u8, 0..12u8), 0..30),
        ) {
            let whole = MemoryBackend::new();
            write(&whole, &early);
            let overlay = Overlay::new(Arc::new(whole.fork()));
            write(&whole, &late);
            write(&overlay, &late);
            prop_assert_eq!(walk(&overlay, &moves), walk(&whole, &moves));
        }
    }
}
