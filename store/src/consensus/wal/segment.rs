//! Segment files: filled with zeros ahead of need, begun with a head, appended to with a sync each.
//!
//! The zeros are really written, not just allocated. A later sync then changes no metadata, which halves its time on a busy
//! ext4 disk (docs/design/store.md).

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::JoinHandle;

use super::disk::{Disk, LogFile};
use super::{record, reuse};
use crate::limits::LOG_SEGMENT_BYTES;

pub const SUFFIX: &str = ".wal";
pub const SPARE_SUFFIX: &str = ".tmp";
/// The upper bound of a head's size: an identity, a vote and two log ids.
pub const HEAD_ROOM_BYTES: usize = 512;
pub const SEAL_ROOM_BYTES: usize = 64;
/// Linux may cache a write as one piece of its length, and each later sync then walks over the whole piece.
const ZEROS_PER_WRITE: usize = 16 << 10;
const ZEROS_PER_SYNC: usize = 1 << 20;

/// The names of spare files before they become segments. A number follows `spare-`.
const FIRST: &str = "first";
const NEXT: &str = "next";
const LARGE: &str = "large";
pub(super) const SPARE_PREFIX: &str = "spare-";

pub fn file_name(number: u64) -> String {
    format!("{number:016x}{SUFFIX}")
}

/// The number of a segment; `None` of any other file. A stock etcd's log has two numbers in its names.
pub fn number_of(name: &str) -> Option<u64> {
    let number = u64::from_str_radix(name.strip_suffix(SUFFIX)?, 16).ok()?;
    (name == file_name(number)).then_some(number)
}

/// Whether a file of this name was made here to become a segment. (A stock etcd calls its own `0.tmp` and `1.tmp`.)
pub fn is_spare(name: &str) -> bool {
    let Some(name) = name.strip_suffix(SPARE_SUFFIX) else { return false };
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    [FIRST, NEXT, LARGE].contains(&name) || name.strip_prefix(SPARE_PREFIX).is_some_and(is_number)
}

/// An open segment and where the next frame goes.
#[derive(Debug)]
pub struct Segment {
    number: u64,
    file: Arc<dyn LogFile>,
    at: u64,
    bytes: u64,
}

impl Segment {
    /// Turns a spare file into the segment `number`. It has its name only once its head is on disk.
    pub fn begin(disk: &dyn Disk, dir: &Path, number: u64, spare: Spare, head: &[u8]) -> io::Result<Segment> {
        let Spare { path, file, bytes } = spare;
        let mut segment = Segment { number, file, at: 0, bytes };
        segment.append(head)?;
        disk.rename(&path, &dir.join(file_name(number)))?;
        disk.sync_dir(dir)?;
        Ok(segment)
    }

    /// Reopens a segment for appending at `at`, and wipes the remains of a torn frame.
    ///
    /// The file is synced in any case, before anything of it is acknowledged: a process that was killed between a write
    /// and its sync has left the last frame in the page cache alone.
    pub fn resume(
        number: u64,
        file: Arc<dyn LogFile>,
        at: u64,
        bytes: u64,
        torn: bool,
    ) -> io::Result<Segment> {
        if torn {
            write_zeros(&*file, at, bytes)?;
        }
        file.sync_data()?;
        Ok(Segment { number, file, at, bytes })
    }

    pub fn number(&self) -> u64 {
        self.number
    }

    pub fn file(&self) -> Arc<dyn LogFile> {
        self.file.clone()
    }

    /// Whether the frame fits and leaves room for a seal.
    pub fn has_room(&self, frame_bytes: usize) -> bool {
        self.at + (frame_bytes + SEAL_ROOM_BYTES) as u64 <= self.bytes
    }

    pub fn is_half_full(&self) -> bool {
        2 * self.at >= self.bytes
    }

    /// Appends and syncs a frame. Returns its offset.
    pub fn append(&mut self, frame: &[u8]) -> io::Result<u64> {
        let at = self.at;
        self.file.write_all_at(frame, at)?;
        self.file.sync_data()?;
        self.at += frame.len() as u64;
        Ok(at)
    }
}

fn write_zeros(file: &dyn LogFile, from: u64, to: u64) -> io::Result<()> {
    let zeros = vec![0; ZEROS_PER_WRITE];
    let mut at = from;
    while at < to {
        let len = (to - at).min(ZEROS_PER_WRITE as u64);
        file.write_all_at(&zeros[..len as usize], at)?;
        at += len;
    }
    Ok(())
}

/// A file of zeros that has no name in the chain yet.
#[derive(Debug)]
pub struct Spare {
    path: PathBuf,
    file: Arc<dyn LogFile>,
    bytes: u64,
}

impl Spare {
    /// Creates the file for the first segment of a new log.
    pub fn first(disk: &dyn Disk, dir: &Path) -> io::Result<Spare> {
        Spare::hollow(disk, dir, FIRST, disk.segment_bytes())
    }

    /// Creates a sparse file, which is quick to make but slower to sync. It serves as the first segment of a new log, and for
    /// frames that are larger than a segment.
    pub fn hollow(disk: &dyn Disk, dir: &Path, name: &str, bytes: u64) -> io::Result<Spare> {
        let path = dir.join(format!("{name}{SPARE_SUFFIX}"));
        let file = disk.create(&path, bytes)?;
        Ok(Spare { path, file, bytes })
    }

    /// Wipes the file of a purged segment, if one was kept.
    fn reused(disk: &dyn Disk, dir: &Path) -> io::Result<Option<Spare>> {
        let kept = reuse::take(disk, dir)?;
        kept.map(|(path, file)| Spare { path, file, bytes: disk.segment_bytes() }.filled()).transpose()
    }

    fn filled(self) -> io::Result<Spare> {
        // The log's own syncs queue behind these on the disk. A whole segment at once would hold them up for tens of milliseconds.
        for from in (0..self.bytes).step_by(ZEROS_PER_SYNC) {
            write_zeros(&*self.file, from, self.bytes.min(from + ZEROS_PER_SYNC as u64))?;
            self.file.sync_data()?;
        }
        Ok(self)
    }
}

/// Makes spare files, one in advance if [`Disk::wants_spares`].
#[derive(Debug)]
pub struct Spares {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    maker: Option<Maker>,
    made: u64,
    ordered: bool,
}

impl Spares {
    pub fn start(disk: Arc<dyn Disk>, dir: &Path) -> io::Result<Spares> {
        let maker = disk.wants_spares().then(|| Maker::start(disk.clone(), dir.to_owned())).transpose()?;
        Ok(Spares { disk, dir: dir.to_owned(), maker, made: 0, ordered: false })
    }

    /// Orders a spare from the thread, unless one is ready or ordered.
    pub fn order(&mut self) {
        if let Some(maker) = &self.maker
            && !self.ordered
        {
            self.made += 1;
            // The thread normally lives as long as `self`. If it has died, `take` reports that.
            self.ordered = maker.orders.send(self.made).is_ok();
        }
    }

    /// Returns a spare file of at least `bytes`.
    pub fn take(&mut self, bytes: usize) -> io::Result<Spare> {
        let segment_bytes = self.disk.segment_bytes();
        if bytes as u64 > segment_bytes {
            return Spare::hollow(&*self.disk, &self.dir, LARGE, bytes as u64);
        }
        self.order();
        self.ordered = false;
        match &self.maker {
            Some(maker) => maker.take(),
            None => Spare::reused(&*self.disk, &self.dir)?
                .map_or_else(|| Spare::hollow(&*self.disk, &self.dir, NEXT, segment_bytes), Ok),
        }
    }
}

impl Drop for Spares {
    /// Waits for the thread. The next to open the log may take the file that it is wiping.
    fn drop(&mut self) {
        if let Some(Maker { orders, ready, thread }) = self.maker.take() {
            drop((orders, ready));
            // A panic has been reported by its hook.
            drop(thread.join());
        }
    }
}

/// The thread that fills files with zeros.
#[derive(Debug)]
struct Maker {
    orders: SyncSender<u64>,
    ready: Receiver<io::Result<Spare>>,
    thread: JoinHandle<()>,
}

impl Maker {
    fn start(disk: Arc<dyn Disk>, dir: PathBuf) -> io::Result<Maker> {
        let (orders, inbox) = sync_channel::<u64>(1);
        let (outbox, ready) = sync_channel(1);
        let make = move || {
            while let Ok(number) = inbox.recv() {
                let name = format!("{SPARE_PREFIX}{number}");
                let fresh = || Spare::hollow(&*disk, &dir, &name, disk.segment_bytes())?.filled();
                let spare = Spare::reused(&*disk, &dir).and_then(|reused| reused.map_or_else(fresh, Ok));
                if outbox.send(spare).is_err() {
                    return;
                }
            }
        };
        let thread = std::thread::Builder::new().name("raft-log-spare".into()).spawn(make)?;
        Ok(Maker { orders, ready, thread })
    }

    fn take(&self) -> io::Result<Spare> {
        self.ready.recv().map_err(|_| io::Error::other("the thread that makes spare segments is gone"))?
    }
}

const _: () = assert!(HEAD_ROOM_BYTES + SEAL_ROOM_BYTES < LOG_SEGMENT_BYTES as usize);
const _: () = assert!(record::SEAL_FRAME_BYTES <= SEAL_ROOM_BYTES);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_of_a_stock_etcd_are_not_ours() {
        let names =
            ["first.tmp", "next.tmp", "large.tmp", "spare-12.tmp", "0.tmp", "1.tmp", "spare-.tmp", "x.tmp"];
        assert_eq!(names.map(is_spare), [true, true, true, true, false, false, false, false]);
        let names = [
            "00000000000000ff.wal",
            "0000000000000000-0000000000000001.wal",
            "ff.wal",
            "00000000000000ff.tmp",
        ];
        assert_eq!(names.map(number_of), [Some(255), None, None, None]);
    }
}
