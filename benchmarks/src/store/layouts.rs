//! `./dev bench layouts`: ways to fetch the current values of 1,000 keys from RocksDB as they age, without a server or a cache of
//! values (docs/design/store.md).

use std::hint::black_box;
use std::sync::Arc;
use std::time::Instant;

use anyhow::{Context, Result};
use balsa_lab::usage;
use balsa_store::backend::{Backend, BackendError, Column, RocksBackend, View};
use balsa_store::mvcc::compaction::Compaction;
use balsa_store::mvcc::write::Writer;
use balsa_store::mvcc::{KeyRange, codec, load};

use super::load::{VALUE_BYTES, key};
use crate::spread::Spread;

const KEYS: u64 = 1_000;
const VERSIONS: u64 = 200;
/// Stands in for a column of current values, overwritten in place.
const CURRENT: Column = Column::Lease;

type Change = fn(&mut State) -> Result<()>;

pub fn run() -> Result<()> {
    println!("Machine: {}.\n", usage::describe());
    println!(
        "| µs for 1,000 values | walk | seeks | point reads | column of current values | the store's list |"
    );
    println!("|---|---|---|---|---|---|");
    let (mut plain, mut doubled) = (State::open(false)?, State::open(true)?);
    let stages: [(&str, Change); 4] = [
        ("fresh", |state| state.write(1)),
        ("after 200,000 updates", |state| state.write(VERSIONS)),
        ("compacted, with tombstones", State::compact),
        ("history dropped from the files", |state| Ok(state.backend.defragment()?)),
    ];
    for (name, change) in stages {
        change(&mut plain)?;
        change(&mut doubled)?;
        let records = plain.records();
        let times = [
            plain.time(|view| walk(view, Column::Kv))?,
            plain.time(|view| {
                let mut cursor = view.cursor(Column::Kv, &[], &[]);
                records.iter().try_for_each(|at| cursor.seek(at))
            })?,
            plain.time(|view| records.iter().try_for_each(|at| view.get(Column::Kv, at).map(drop)))?,
            doubled.time(|view| walk(view, CURRENT))?,
            plain.time(|_| {
                black_box(plain.writer.reader().rows(&KeyRange::all(), plain.writer.revision(), 0, true))
                    .expect("reads");
                Ok(())
            })?,
        ];
        println!("| {name} | {} |", times.map(|time| format!("{time:.0}")).join(" | "));
    }
    let [plain, doubled] =
        [plain, doubled].map(|state| state.cpu_seconds * 1e6 / (KEYS * (VERSIONS + 1)) as f64);
    println!(
        "\nA write takes {plain:.1} µs of processor time, and {doubled:.1} µs with the column of current values."
    );
    Ok(())
}

fn walk(view: &dyn View, column: Column) -> Result<(), BackendError> {
    let mut cursor = view.cursor(column, &[], &[]);
    cursor.seek(&[])?;
    while black_box(cursor.item()).is_some() {
        cursor.next()?;
    }
    Ok(())
}

struct State {
    writer: Writer,
    backend: Arc<dyn Backend>,
    has_current_column: bool,
    /// Of the writes, with RocksDB's own threads.
    cpu_seconds: f64,
    _dir: tempfile::TempDir,
}

impl State {
    fn open(has_current_column: bool) -> Result<Self> {
        let dir = tempfile::tempdir_in("/var/tmp").context("make a data directory")?;
        let backend: Arc<dyn Backend> = Arc::new(RocksBackend::open(dir.path(), None)?);
        let writer = Writer::new(load::load(&backend)?.version, None);
        Ok(Self { writer, backend, has_current_column, cpu_seconds: 0.0, _dir: dir })
    }

    fn write(&mut self, versions: u64) -> Result<()> {
        let before = usage::cpu_seconds(std::process::id());
        for _ in 0..versions {
            for number in 0..KEYS {
                let (key, value) = (key("hot/", number), vec![b'x'; VALUE_BYTES]);
                self.writer.put(&key, &value, 0);
                if self.has_current_column {
                    self.writer.batch().put(CURRENT, key, value);
                }
            }
            self.writer.finish(0);
            self.writer.commit(|_| {})?;
        }
        self.cpu_seconds += usage::cpu_seconds(std::process::id()) - before;
        Ok(())
    }

    fn compact(&mut self) -> Result<()> {
        let mut compaction =
            Compaction::resume(&*self.backend, load::NEVER_COMPACTED, self.writer.revision())?;
        while !compaction.step(&*self.backend)? {}
        Ok(())
    }

    /// The keys of the live records.
    fn records(&self) -> Vec<Vec<u8>> {
        let live = self.writer.reader().index.range(&KeyRange::all(), 0);
        live.iter().map(|(key, live)| codec::kv_key(key, live.modified)).collect()
    }

    /// The median of nine reads, in microseconds.
    fn time(&self, read: impl Fn(&dyn View) -> Result<(), BackendError>) -> Result<f64> {
        let mut times = Spread::default();
        for _ in 0..9 {
            let began = Instant::now();
            self.backend.read(&read)?;
            times.add(began.elapsed().as_secs_f64() * 1e6);
        }
        Ok(times.median())
    }
}
