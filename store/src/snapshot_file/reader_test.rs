//! Damaged files give an error or records, never a panic, and cost work and memory in proportion to their size.

use std::io::{Cursor, Write};

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use super::*;
use crate::backend::MemoryBackend;
use crate::mvcc::codec::{self, Kind};
use crate::revision::Revision;
use crate::snapshot_file::page::{ELEMENT_BYTES, Header, PAGE_BYTES};
use crate::snapshot_file::{BoltWriter, hash, import, records};

const SEEDS: u64 = 1_500;

/// Has branches, leaves and a record with overflow pages.
fn sample() -> Vec<u8> {
    let mut bytes = Cursor::new(Vec::new());
    let mut writer = BoltWriter::begin(&mut bytes).unwrap();
    writer.bucket(records::KEY.as_bytes()).unwrap();
    for main in 2..40 {
        let at = Revision::new(main, 0);
        let meta = codec::Meta { kind: Kind::Put, create_revision: main, version: 1, lease: 0 };
        let value = vec![b'v'; if main == 9 { 2 * PAGE_BYTES } else { 300 }];
        let record = records::change_value(at, meta, format!("key{main}").into(), value.into());
        writer.put(&records::change_key(at, Kind::Put), &record).unwrap();
    }
    writer.bucket(records::META.as_bytes()).unwrap();
    let compacted = records::change_key(Revision::new(5, 0), Kind::Put);
    writer.put(records::FINISHED_COMPACT_KEY.as_bytes(), &compacted).unwrap();
    writer.finish().unwrap();
    bytes.into_inner()
}

fn open(bytes: &[u8]) -> Result<BoltFile, FileError> {
    let mut file = tempfile::tempfile().unwrap();
    file.write_all(bytes).unwrap();
    BoltFile::of(file)
}

/// Returns the number of records.
fn read_all(bytes: &[u8]) -> Result<usize, FileError> {
    let file = open(bytes)?;
    let mut count = 0;
    for bucket in file.buckets()? {
        let mut read_bytes = 0;
        file.visit(&bucket, |key, value| {
            count += 1;
            read_bytes += key.len() + value.len();
            assert!(read_bytes <= bytes.len(), "a bucket holds more than its file");
            Ok::<(), FileError>(())
        })?;
    }
    Ok(count)
}

fn set_meta(bytes: &mut [u8], meta: Meta) {
    for page in [0, 1] {
        bytes[page * PAGE_BYTES..][..META_BYTES].copy_from_slice(&meta.encode(page as u64));
    }
}

/// Most changes hit the numbers at the start of a page. A changed meta page gets a valid checksum.
fn mutate(bytes: &mut [u8], random: &mut SmallRng) {
    let pages = bytes.len() / PAGE_BYTES;
    let page = random.random_range(2..pages) * PAGE_BYTES;
    let numbers =
        [0, 1, 2, random.random_range(0..pages as u64 + 2), 4095, 65_535, u32::MAX.into(), u64::MAX];
    let number = numbers[random.random_range(0..numbers.len())];
    match random.random_range(0..10) {
        0 => {
            let meta = Meta::decode(bytes).unwrap();
            let page_bytes = 1 << random.random_range(9..=16);
            let changed = [
                Meta { root: number, ..meta },
                Meta { high_water: number, ..meta },
                Meta { page_bytes, ..meta },
            ];
            set_meta(bytes, changed[random.random_range(0..changed.len())]);
        }
        1 => {
            let from = random.random_range(2..pages) * PAGE_BYTES;
            bytes.copy_within(from + 8..from + PAGE_BYTES, page + 8);
        }
        2 | 3 => bytes[page + random.random_range(0..PAGE_BYTES)] = random.random(),
        _ => {
            let width = [2, 4, 8][random.random_range(0..3)];
            let at = page + random.random_range(0..96 / width) * width;
            bytes[at..at + width].copy_from_slice(&number.to_le_bytes()[..width]);
        }
    }
}

#[test]
fn a_mutated_file_is_read_or_refused() {
    let whole = sample();
    assert_eq!(read_all(&whole).unwrap(), 39);
    let mut refused = 0;
    for seed in 0..SEEDS {
        let (mut bytes, mut random) = (whole.clone(), SmallRng::seed_from_u64(seed));
        (0..random.random_range(1..4)).for_each(|_| mutate(&mut bytes, &mut random));
        if seed % 16 == 0 {
            bytes.truncate(random.random_range(0..bytes.len()));
        }
        let outcome = std::panic::catch_unwind(|| {
            read_all(&bytes)?;
            let file = open(&bytes)?;
            import::import(&file, &MemoryBackend::new())?;
            hash::of(&file, 0)
        });
        refused += u64::from(outcome.unwrap_or_else(|_| panic!("seed {seed} panics")).is_err());
    }
    assert!((SEEDS / 4..SEEDS).contains(&refused), "{refused} of {SEEDS} files were refused");
}

/// A file of these pages, of which the first is the root. Each is a type and the fields of its elements.
fn file_of(pages: &[(u16, Vec<[u32; 4]>)]) -> Vec<u8> {
    let high_water = pages.len() + 2;
    let mut bytes = vec![b'k'; high_water * PAGE_BYTES];
    set_meta(
        &mut bytes,
        Meta { page_bytes: PAGE_BYTES as u32, root: 2, high_water: high_water as u64, txid: 1 },
    );
    for (id, (flags, elements)) in (2..).zip(pages) {
        let mut page =
            Header { id, flags: *flags, count: elements.len() as u16, overflow: 0 }.encode().to_vec();
        page.extend(elements.iter().flatten().flat_map(|field| field.to_le_bytes()));
        bytes[id as usize * PAGE_BYTES..][..page.len()].copy_from_slice(&page);
    }
    bytes
}

/// There are 200^20 paths to the leaf, and no key is ever out of order.
#[test]
fn branches_that_share_an_empty_leaf_are_refused() {
    let mut pages: Vec<_> = (3..23).map(|child| (BRANCH, vec![[0, 0, child, 0]; 200])).collect();
    pages.push((LEAF, Vec::new()));
    let error = read_all(&file_of(&pages)).unwrap_err();
    assert!(error.to_string().ends_with("it is reached twice"), "{error}");
}

#[test]
fn records_that_share_their_bytes_are_refused() {
    let elements =
        (0..100).map(|index| [0, 2_000 - index * ELEMENT_BYTES as u32, index + 1, 1_000]).collect();
    let error = read_all(&file_of(&[(LEAF, elements)])).unwrap_err();
    assert!(error.to_string().ends_with("its elements overlap"), "{error}");
}
