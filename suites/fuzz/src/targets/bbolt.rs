//! Reads a bbolt file, and imports it as a snapshot if its pages are intact. A bucket never yields more than the file holds.
//!
//! A fuzzer cannot guess the checksum of a meta page. So the first byte of the input is the root page, the second chooses
//! the page size, and the rest are the pages after the two meta pages.

use std::fs::File;
use std::io::Cursor;
use std::os::unix::fs::FileExt;
use std::sync::LazyLock;

use balsa_store::backend::MemoryBackend;
use balsa_store::lease::Terms;
use balsa_store::mvcc::codec::{self, Kind};
use balsa_store::revision::Revision;
use balsa_store::snapshot_file::page::{Meta, PAGE_BYTES};
use balsa_store::snapshot_file::reader::BoltFile;
use balsa_store::snapshot_file::{self, BoltWriter, FileError, hash, import, records};

const PAGE_SIZES: [usize; 2] = [PAGE_BYTES, 512];

static FILE: LazyLock<File> = LazyLock::new(|| tempfile::tempfile().expect("create a temporary file"));

pub(super) fn check(input: &[u8]) {
    let [root, size, pages @ ..] = input else { return };
    let page_bytes = PAGE_SIZES[usize::from(*size) % PAGE_SIZES.len()];
    let high_water = 2 + pages.len().div_ceil(page_bytes);
    let meta =
        Meta { page_bytes: page_bytes as u32, root: (*root).into(), high_water: high_water as u64, txid: 1 };
    let mut bytes = meta.encode(0);
    bytes.resize(2 * page_bytes, 0);
    bytes.extend(pages);
    bytes.resize(high_water * page_bytes, 0);
    FILE.write_all_at(&bytes, 0).expect("write the temporary file");
    if read_all().is_ok() {
        let file = snapshot_file::BoltFile::of(handle()).expect("it was just read");
        let _ = (import::import_without(&file, &MemoryBackend::new(), &|_| false), hash::of(&file, 0));
    }
}

fn handle() -> File {
    FILE.try_clone().expect("duplicate a file descriptor")
}

fn read_all() -> Result<(), FileError> {
    let file = BoltFile::of(handle())?;
    for bucket in file.buckets()? {
        let mut read_bytes = 0;
        file.visit(&bucket, |key, value| {
            read_bytes += (key.len() + value.len()) as u64;
            assert!(read_bytes <= file.data_bytes(), "a bucket holds more than its file");
            Ok::<(), FileError>(())
        })?;
    }
    Ok(())
}

/// One leaf; and a branch, with records that overflow their pages.
pub(super) fn seeds() -> Vec<Vec<u8>> {
    let seed = |value_bytes| {
        let file = snapshot(value_bytes).expect("write into memory");
        let root = Meta::decode(&file).expect("it was just written").root;
        [&[root as u8, 0], &file[2 * PAGE_BYTES..]].concat()
    };
    vec![seed(1), seed(PAGE_BYTES)]
}

fn snapshot(value_bytes: usize) -> std::io::Result<Vec<u8>> {
    let mut bytes = Cursor::new(Vec::new());
    let mut writer = BoltWriter::begin(&mut bytes)?;
    writer.bucket(records::KEY.as_bytes())?;
    for main in 2..5 {
        let at = Revision::new(main, 0);
        let meta = codec::Meta { kind: Kind::Put, create_revision: 2, version: main - 1, lease: 1 };
        let record = records::change_value(at, meta, "key".into(), vec![b'v'; value_bytes].into());
        writer.put(&records::change_key(at, Kind::Put), &record)?;
    }
    writer.bucket(records::LEASE.as_bytes())?;
    let lease = records::lease_value(1, Terms { ttl_seconds: 60, remaining_seconds: 0 });
    writer.put(&records::lease_key(1), &lease)?;
    writer.bucket(records::META.as_bytes())?;
    writer.put(
        records::FINISHED_COMPACT_KEY.as_bytes(),
        &records::change_key(Revision::new(3, 0), Kind::Put),
    )?;
    writer.finish()?;
    Ok(bytes.into_inner())
}
