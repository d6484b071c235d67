//! A start finds the writer's index, whenever it was saved and whatever was compacted since.

use proptest::prelude::*;

use super::*;
use crate::backend::MemoryBackend;
use crate::mvcc::compaction::Compaction;
use crate::mvcc::load::{COMPACT_SCHEDULED, NEVER_COMPACTED};
use crate::mvcc::write::Writer;
use crate::mvcc::{Mvcc, codec};

fn start(backend: &Arc<dyn Backend>) -> Version {
    crate::mvcc::load::load(backend).unwrap().version
}

fn entries(version: &Version) -> Vec<(Arc<[u8]>, Live)> {
    version.index.range(&KeyRange::all(), 0)
}

proptest! {
    #[test]
    fn a_start_finds_the_index_of_the_writer(steps in proptest::collection::vec((0u8..8, 1u8..9), 0..40)) {
        let backend: Arc<dyn Backend> = Arc::new(MemoryBackend::new());
        let mut writer = Writer::new(start(&backend), None);
        let mut compacted = NEVER_COMPACTED;
        for (action, number) in steps {
            // The longest keys fill a part.
            let key = vec![number; 1 << (2 * number)];
            let before = writer.commit(|_| {})?;
            match action {
                0 => save(&before, &AtomicBool::new(false))?,
                1 => save(&before, &AtomicBool::new(true))?,
                2 => {
                    let target = compacted.max(before.revision - i64::from(number % 3)).max(0);
                    writer.batch().put(Column::Meta, COMPACT_SCHEDULED, codec::i64_value(target));
                    let mut compaction = Compaction::new(std::mem::replace(&mut compacted, target), target);
                    while !compaction.step(&*backend)? {}
                }
                3 | 4 => drop(writer.delete_range(&KeyRange::new(&key, &[]))),
                _ => writer.put(&key, b"value", -i64::from(number)),
            }
            writer.finish(0);
            let written = writer.commit(|_| {})?;
            prop_assert!(entries(&start(&backend)) == entries(&written));
        }
    }
}

#[test]
fn a_long_history_is_not_read_again_and_a_compaction_frees_the_copy() {
    let backend: Arc<dyn Backend> = Arc::new(MemoryBackend::new());
    let (mut writer, mut saver) =
        (Writer::new(start(&backend), None), IndexSaver::load(&start(&backend)).unwrap());
    (0..SAVE_INDEX_CHANGES).for_each(|number| writer.put(&(number % 10_000).to_be_bytes(), b"", 0));
    let changes = writer.finish(0);
    // Reading this record would fail the start.
    let version =
        writer.commit(|batch| batch.put(Column::Log, codec::log_key(changes[0].revision), "")).unwrap();
    let hash = || Mvcc::new(version.clone(), 0).hash_all();
    let before = hash();

    saver.note(&version, changes.len());
    saver.thread.take().unwrap().join();
    assert_eq!(entries(&start(&backend)), entries(&version));
    assert_eq!(hash(), before);

    saver.note(&Version { compact_revision: version.revision + 1, ..version }, 0);
    drop(saver);
    assert!(deletes(&*backend, |_| true).unwrap().is_empty());
}
