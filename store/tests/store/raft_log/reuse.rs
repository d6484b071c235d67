//! Purged segments serve as later ones, and nothing that is still needed is overwritten.

use std::collections::BTreeSet;
use std::os::unix::fs::MetadataExt;

use balsa_store::limits::LOG_KEPT_SEGMENTS;

use super::*;

/// Fifteen of them fill a segment.
const LARGE: usize = 1 << 20;

fn inodes(dir: &Path) -> BTreeSet<u64> {
    segments(dir).iter().map(|path| fs::metadata(path).expect("is there").ino()).collect()
}

#[test]
fn a_purged_file_serves_again_after_a_restart_and_holds_only_new_entries() {
    let (dir, mut opened) = new_log();
    append(&mut opened.wal, 0..16, LARGE);
    // An open file keeps its number from being given to a new one.
    let first = fs::File::open(&segments(dir.path())[0]).expect("opens");
    let inode = first.metadata().expect("is there").ino();
    purge(&mut opened.wal, 14).expect("writes");
    let mut opened = again(opened, dir.path());
    assert!(!inodes(dir.path()).contains(&inode));
    append(&mut opened.wal, 16..31, LARGE);
    assert!(inodes(dir.path()).contains(&inode));
    assert_eq!(indexes(&again(opened, dir.path())), (15..31).collect::<Vec<_>>());
}

#[test]
fn a_reader_and_a_hard_link_keep_what_they_have() {
    let (dir, backups) = (tempfile::tempdir().expect("a folder"), tempfile::tempdir().expect("a folder"));
    let mut opened = reopen(dir.path()).expect("opens");
    append(&mut opened.wal, 0..31, LARGE);
    let reader = opened.index.read().locate(0..1, usize::MAX).remove(0);
    let backup = backups.path().join("second");
    fs::hard_link(&segments(dir.path())[1], &backup).expect("links");
    let backed_up = fs::read(&backup).expect("reads");
    purge(&mut opened.wal, 29).expect("writes");
    let mut opened = again(opened, dir.path());
    append(&mut opened.wal, 31..61, LARGE);
    assert!(codec::decode_entry(&reader.read().expect("reads")).is_ok_and(|read| read == entry(0, LARGE)));
    assert!(fs::read(&backup).expect("reads") == backed_up);
}

#[test]
fn only_a_few_files_are_kept() {
    let (disk, dir) = (PageCache::default(), Path::new("/wal"));
    let mut opened = open(Arc::new(disk.clone()), dir, IDENTITY, LogMetrics::default()).expect("opens");
    append(&mut opened.wal, 0..100, 300);
    purge(&mut opened.wal, 99).expect("writes");
    assert_eq!(disk.list(dir).expect("lists").len(), LOG_KEPT_SEGMENTS + 1);
}

#[test]
fn a_kept_file_of_an_earlier_log_is_not_replaced() {
    let (disk, dir) = (PageCache::default(), Path::new("/wal"));
    let mut opened = open(Arc::new(disk.clone()), dir, IDENTITY, LogMetrics::default()).expect("opens");
    // The second segment has room for the purge, so no new one takes the file.
    append(&mut opened.wal, 0..7, 300);
    let left = dir.join("spare-00000000000000000001.tmp");
    let zeros = disk.create(&left, disk.segment_bytes()).and_then(|file| file.read_all()).expect("is made");
    purge(&mut opened.wal, 6).expect("writes");
    assert!(!disk.list(dir).expect("lists").contains(&dir.join("0000000000000001.wal")));
    assert_eq!(disk.open(&left).and_then(|file| file.read_all()).expect("reads"), zeros);
}

#[test]
fn no_kill_or_power_cut_loses_an_entry_while_files_are_reused() {
    const ENTRIES: u64 = 40;
    let dir = Path::new("/wal");
    let reopen = |disk: &PageCache| open(Arc::new(disk.clone()), dir, IDENTITY, LogMetrics::default());
    let write = |disk: &PageCache, written: &mut u64| -> Result<(), Box<dyn std::error::Error>> {
        let mut opened = reopen(disk)?;
        let next = opened.index.read().last().map_or(0, |last| last + 1);
        assert!(next >= *written, "entry {next} was acknowledged and is lost");
        assert!(contents(&opened).iter().all(|read| *read == entry(read.log_id.index, 300)));
        for index in next..ENTRIES {
            write_entry(&mut opened.wal, index, 300)?;
            *written = index + 1;
            if index % 10 == 9 {
                purge(&mut opened.wal, index - 2)?;
            }
        }
        Ok(())
    };
    for cuts_power in [false, true] {
        for syncs in 0.. {
            let (disk, mut written) = (PageCache::default(), 0);
            disk.kill_after(syncs);
            let ended = write(&disk, &mut written);
            if !disk.restart() {
                ended.expect("writes everything");
                break;
            }
            if cuts_power {
                disk.cut_power();
            }
            write(&disk, &mut written).unwrap_or_else(|error| panic!("killed after {syncs} syncs: {error}"));
            disk.cut_power();
            write(&disk, &mut written).expect("opens at the end");
        }
    }
}
