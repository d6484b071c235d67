//! Holds a stretch of the history while the index is rebuilt, and yields the last change of each key in key order.
//!
//! Comparing whole keys would cost a cache miss each time. So the changes lie in one buffer, and the sort moves small entries that
//! carry seven bytes of their key. Entries that tie load the next seven. Long common prefixes, as Kubernetes has them, cost one
//! pass for every seven bytes.

use std::ops::Range;

use prost::encoding::{decode_varint, encode_varint};

use super::Live;
use crate::revision::Revision;

/// The bytes of a key that one digit holds. Its eighth byte says how many are left.
const DIGIT_BYTES: usize = 7;
/// Changes that are fetched from memory together.
const FETCHED: usize = 32;

/// A change as it lies in a batch. Most of those that are superseded are never decoded.
#[derive(Clone, Copy)]
pub struct Change<'a> {
    pub key: &'a [u8],
    /// Begins with a flag for a put, which the fields of [`Live`] follow as varints.
    rest: &'a [u8],
}

impl Change<'_> {
    /// `None` is a delete.
    pub fn live(self) -> Option<Live> {
        let mut rest = self.rest;
        let mut next = || decode_varint(&mut rest).expect("the batch wrote it").cast_signed();
        (next() == 1).then(|| Live {
            modified: Revision::new(next(), next() as u32),
            create_revision: next(),
            version: next(),
            lease: next(),
        })
    }
}

/// Changes in the order of the history. The buffer must stay below 4 GiB.
#[derive(Default)]
pub struct Batch {
    bytes: Vec<u8>,
    entries: Vec<Entry>,
}

/// The last change of each key of a batch, in key order.
#[derive(Default)]
pub struct Sorted(Batch);

#[derive(Clone, Copy)]
struct Entry {
    digit: u64,
    /// A later change has a larger offset.
    offset: u32,
    key_bytes: u32,
}

impl Entry {
    const SUPERSEDED: u32 = u32::MAX;

    fn change(self, bytes: &[u8]) -> Change<'_> {
        let (key, rest) = bytes[self.offset as usize..].split_at(self.key_bytes as usize);
        Change { key, rest }
    }
}

impl Batch {
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    pub fn size_bytes(&self) -> usize {
        self.bytes.len()
    }

    /// Growing step by step would touch each page twice. Reserved memory costs nothing until it is used.
    pub fn reserve(&mut self, changes: usize, bytes: usize) {
        self.entries.reserve_exact(changes.saturating_sub(self.len()));
        self.bytes.reserve_exact(bytes.saturating_sub(self.size_bytes()));
    }

    pub fn push(&mut self, key: &[u8], live: Option<Live>) {
        let narrow = |number: usize| u32::try_from(number).expect("a batch is bounded far below 4 GiB");
        self.entries.push(Entry { digit: 0, offset: narrow(self.bytes.len()), key_bytes: narrow(key.len()) });
        self.bytes.extend_from_slice(key);
        self.bytes.push(live.is_some().into());
        if let Some(Live { modified, create_revision, version, lease }) = live {
            for number in [modified.main, modified.sub.into(), create_revision, version, lease] {
                encode_varint(number.cast_unsigned(), &mut self.bytes);
            }
        }
    }

    /// Frees the memory of the changes that a later one has superseded.
    pub fn drop_superseded(&mut self) {
        let kept = std::mem::take(self).sorted();
        kept.all().changes().for_each(|change| self.push(change.key, change.live()));
    }

    pub fn sorted(mut self) -> Sorted {
        // Each range holds entries whose keys agree in so many bytes. A key can be too long for recursion.
        let mut ties: Vec<(Range<usize>, usize)> = vec![(0..self.len(), 0)];
        while let Some((range, depth)) = ties.pop() {
            let mut start = range.start;
            let entries = &mut self.entries[range];
            entries.iter_mut().for_each(|entry| entry.digit = digit(&entry.change(&self.bytes).key[depth..]));
            entries.sort_unstable_by_key(|entry| entry.digit);
            for tied in entries.chunk_by_mut(|a, b| a.digit == b.digit) {
                match tied {
                    [_] => {}
                    _ if tied[0].key_bytes as usize <= depth + DIGIT_BYTES => supersede_all_but_last(tied),
                    _ => ties.push((start..start + tied.len(), depth + DIGIT_BYTES)),
                }
                start += tied.len();
            }
        }
        self.entries.retain(|entry| entry.offset != Entry::SUPERSEDED);
        Sorted(self)
    }
}

impl Sorted {
    pub fn all(&self) -> Part<'_> {
        Part { bytes: &self.0.bytes, entries: &self.0.entries }
    }

    /// Returns the changes of the keys below `key`, and the others.
    pub fn split(&self, key: &[u8]) -> [Part<'_>; 2] {
        let Batch { bytes, entries } = &self.0;
        let below = entries.partition_point(|entry| entry.change(bytes).key < key);
        [&entries[..below], &entries[below..]].map(|entries| Part { bytes, entries })
    }

    /// Yields every `step`-th key.
    pub fn sample(&self, step: usize) -> impl Iterator<Item = &[u8]> {
        self.0.entries.iter().step_by(step).map(|entry| entry.change(&self.0.bytes).key)
    }
}

/// The changes of a [`Sorted`] in one range of keys.
#[derive(Clone, Copy, Default)]
pub struct Part<'a> {
    bytes: &'a [u8],
    entries: &'a [Entry],
}

impl<'a> Part<'a> {
    pub fn changes(self) -> impl Iterator<Item = Change<'a>> {
        let Part { bytes, entries } = self;
        entries.iter().enumerate().map(move |(at, entry)| {
            if at % FETCHED == 0 {
                // In a loop that only loads, the cache misses overlap.
                let ends = |entry: &Entry| bytes[entry.offset as usize] ^ entry.change(bytes).rest[0];
                std::hint::black_box(entries[at..].iter().take(FETCHED).map(ends).fold(0, u8::wrapping_add));
            }
            entry.change(bytes)
        })
    }
}

/// Digits order as their keys do. Keys with equal digits are equal, unless both go on.
fn digit(rest: &[u8]) -> u64 {
    let mut digit = rest.first_chunk().copied().unwrap_or_else(|| {
        let mut padded = [0; DIGIT_BYTES + 1];
        padded[..rest.len()].copy_from_slice(rest);
        padded
    });
    digit[DIGIT_BYTES] = rest.len().min(DIGIT_BYTES + 1) as u8;
    u64::from_be_bytes(digit)
}

fn supersede_all_but_last(changes: &mut [Entry]) {
    let last = changes.iter().map(|entry| entry.offset).max();
    for entry in changes.iter_mut().filter(|entry| Some(entry.offset) != last) {
        entry.offset = Entry::SUPERSEDED;
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    fn live(number: usize) -> Live {
        let number = number as i64;
        let modified = Revision::new(number, u32::MAX - number as u32);
        Live { modified, create_revision: number + 1, version: number + 2, lease: -number }
    }

    /// The keys share prefixes, end at every place of a digit, and hold the bytes that padding and lengths use.
    fn key() -> impl Strategy<Value = Vec<u8>> {
        let byte = || proptest::sample::select(vec![0, 1, 8, 0xff]);
        (byte(), 0..24usize, vec(byte(), 0..3))
            .prop_map(|(byte, times, end)| [vec![byte; times], end].concat())
    }

    proptest! {
        #[test]
        fn it_yields_what_an_ordered_map_keeps(changes in vec((key(), any::<bool>()), 0..300), tidied in 0..300usize) {
            let (mut batch, mut map) = (Batch::default(), BTreeMap::new());
            for (number, (key, is_put)) in changes.iter().enumerate() {
                let change = is_put.then(|| live(number));
                batch.push(key, change);
                map.insert(&key[..], change);
                if number == tidied {
                    batch.drop_superseded();
                    prop_assert_eq!(batch.len(), map.len());
                }
            }
            let sorted = batch.sorted();
            let kept: Vec<_> = sorted.all().changes().map(|change| (change.key, change.live())).collect();
            prop_assert_eq!(kept, map.into_iter().collect::<Vec<_>>());
        }
    }

    #[test]
    fn keys_may_agree_for_a_megabyte() {
        let keys = [2, 1, 2].map(|end| [vec![7; 1 << 20], vec![end]].concat());
        let mut batch = Batch::default();
        keys.iter().enumerate().for_each(|(number, key)| batch.push(key, Some(live(number))));
        let kept: Vec<_> = batch.sorted().all().changes().map(Change::live).collect();
        assert_eq!(kept, [Some(live(1)), Some(live(2))]);
    }
}
