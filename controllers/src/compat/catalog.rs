//! The released catalog. It is derived from the registry, so a new controller needs no line here.

use balsa_base::flags::kubernetes::{Feature, Features};
use balsa_controller_runtime::driver::Controller;
use balsa_controller_runtime::world::Source;

use crate::registry;
pub use crate::registry::{check, skipped};

pub struct Entry {
    pub controller: Controller,
    pub sources: &'static [Source],
    pub alias: &'static str,
    pub account: &'static str,
    pub queue: &'static str,
    pub workers_flag: &'static str,
}

pub const PRESENT: &[Entry] = ALL.split_at(registry::PRESENT.len()).0;
pub const CLOUD_ENTRIES: &[Entry] = ALL.split_at(registry::PRESENT.len()).1;

const COUNT: usize = registry::PRESENT.len() + registry::CLOUD_ENTRIES.len();

macro_rules! rows {
    ($($eighth:literal)*) => { [$(rows!(@ $eighth: 0 1 2 3 4 5 6 7)),*] };
    (@ $eighth:literal: $($rest:literal)*) => { [$(Row::<$eighth, $rest>::ENTRY),*] };
}

/// This has room for 80 controllers. With more, it does not compile until a number is added.
pub(super) const ALL: &[Entry] = rows!(0 1 2 3 4 5 6 7 8 9).as_flattened().split_at(COUNT).0;

/// The registry's entry at the index `8 * HIGH + LOW`. A type gives each entry functions of its own.
struct Row<const HIGH: usize, const LOW: usize>;

impl<const HIGH: usize, const LOW: usize> Row<HIGH, LOW> {
    const SUCCESSOR: &registry::Entry = successor_at((8 * HIGH + LOW) % COUNT);
    const SOURCES: &Sources = &Sources::of(Self::SUCCESSOR);
    const ENTRY: Entry = Entry {
        controller: released!(Self::SUCCESSOR.controller),
        sources: Self::SOURCES.buffer.split_at(Self::SOURCES.count).0,
        alias: Self::SUCCESSOR.alias,
        account: Self::SUCCESSOR.account,
        queue: Self::SUCCESSOR.queue,
        workers_flag: Self::SUCCESSOR.workers_flag,
    };
}

const fn successor_at(index: usize) -> &'static registry::Entry {
    match index.checked_sub(registry::PRESENT.len()) {
        Some(index) => &registry::CLOUD_ENTRIES[index],
        None => &registry::PRESENT[index],
    }
}

/// The sources of an entry that the release knows.
struct Sources {
    buffer: [Source; Source::ALL.len()],
    count: usize,
}

impl Sources {
    const fn of(entry: &registry::Entry) -> Sources {
        let mut known = Sources { buffer: [Source::Graph; Source::ALL.len()], count: 0 };
        let mut sources = entry.sources;
        while let [first, rest @ ..] = sources {
            if let Some(source) = Source::of(*first) {
                known.buffer[known.count] = source;
                known.count += 1;
            }
            sources = rest;
        }
        known
    }
}

pub fn find(name: &str) -> Option<&'static Entry> {
    let name = registry::find(name)?.controller.name;
    ALL.iter().find(|entry| entry.controller.name == name)
}

pub fn sources(name: &str) -> &'static [Source] {
    find(name).map_or(Source::ALL, |entry| entry.sources)
}

impl Entry {
    /// Returns the gate that this controller needs, if it is off.
    pub fn closed_gate(&self, features: Features) -> Option<Feature> {
        self.by_its_names().missing_gate(features)?.try_into().ok()
    }

    pub fn is_selected(&self, list: &str) -> bool {
        self.by_its_names().is_selected(list)
    }

    /// Only the names decide whether a controller runs.
    fn by_its_names(&self) -> registry::Entry {
        let mut entry = registry::Entry { alias: self.alias, ..*successor_at(0) };
        entry.controller.name = self.controller.name;
        entry
    }
}
