//! Keeps the marks in `<data-dir>/member/peers/marks`, so that they outlive a restart. No write of a client waits for it.
//!
//! The file has one padded line for each member, `CHECKSUM ID=MARK`, and is overwritten in place. A mark stays true for ever, so
//! an old line is harmless, and a torn one is skipped. A killed process loses the news of at most [`MARK_WRITE_INTERVAL`], and a
//! power cut those of [`MARK_SYNC_INTERVAL`], or more on a slow disk.
//! The file has a folder of its own, because older versions ignore unknown folders.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout, timeout_at};
use tokio_util::sync::CancellationToken;

use super::guard::Guard;
use super::mark::{self, Marks};
use crate::consensus::wal::{Disk, LogFile};
use crate::host;
use crate::limits::{MARK_SYNC_INTERVAL, MARK_SYNC_SPACING, MARK_WRITE_INTERVAL};

const FOLDER: &str = "peers";
const FILE: &str = "marks";
/// The longest line has 182 bytes. This divides a sector, so that a power cut leaves a line either old or new.
const LINE_BYTES: usize = 256;

#[derive(Clone)]
pub(crate) struct MarkFile {
    disk: Arc<dyn Disk>,
    member_dir: PathBuf,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Durability {
    Written,
    Synced,
}

impl MarkFile {
    pub(crate) fn new(disk: Arc<dyn Disk>, member_dir: &Path) -> MarkFile {
        MarkFile { disk, member_dir: member_dir.to_owned() }
    }

    /// An unreadable file does not stop the member, because the other members have the marks too.
    pub(crate) fn load(&self) -> Marks {
        match self.disk.open(&self.path()).and_then(|file| file.read_all()) {
            Ok(bytes) => decode(&bytes),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Marks::new(),
            Err(error) => {
                tracing::warn!(%error, path = %self.path().display(), "the marks of the other members cannot be read");
                Marks::new()
            }
        }
    }

    /// Removes the marks of a former cluster, which may have had the same ids.
    pub(crate) fn discard(&self) -> io::Result<()> {
        if self.load().is_empty() {
            return Ok(());
        }
        self.disk.remove(&self.path())?;
        self.disk.sync_dir(&self.member_dir.join(FOLDER))
    }

    /// Saves the guard's marks whenever they change, and once more at the shutdown.
    pub(crate) async fn run(self, guard: Guard, shutdown: CancellationToken) {
        shutdown.run_until_cancelled(self.follow(&guard)).await;
        let marks = guard.marks();
        if !marks.is_empty() {
            // A disk that fails or hangs must not delay the shutdown.
            drop(timeout(MARK_SYNC_INTERVAL, self.save(&marks, Durability::Synced)).await);
        }
    }

    async fn follow(&self, guard: &Guard) {
        let mut has_warned = false;
        let mut interval = MARK_SYNC_INTERVAL;
        loop {
            guard.changed().await;
            match self.save_until_synced(guard, interval).await {
                Ok(took) => {
                    has_warned = false;
                    interval = (MARK_SYNC_SPACING * took.min(MARK_SYNC_INTERVAL)).max(MARK_SYNC_INTERVAL);
                }
                Err(error) => {
                    if !std::mem::replace(&mut has_warned, true) {
                        tracing::warn!(%error, "the marks of the other members cannot be saved");
                    }
                    sleep(MARK_SYNC_INTERVAL).await;
                }
            }
        }
    }

    /// Writes a change at once, and the following ones with pauses, until the sync is due. Returns how long that took.
    async fn save_until_synced(&self, guard: &Guard, interval: Duration) -> io::Result<Duration> {
        let sync_at = Instant::now() + interval;
        loop {
            self.save(&guard.marks(), Durability::Written).await?;
            sleep(MARK_WRITE_INTERVAL).await;
            if Instant::now() >= sync_at || timeout_at(sync_at, guard.changed()).await.is_err() {
                let began = Instant::now();
                return self.save(&guard.marks(), Durability::Synced).await.map(|()| began.elapsed());
            }
        }
    }

    async fn save(&self, marks: &Marks, durability: Durability) -> io::Result<()> {
        let this = self.clone();
        let lines = encode(marks);
        let write = move || {
            let file = this.open_or_create()?;
            file.write_all_at(lines.as_bytes(), 0)?;
            if durability == Durability::Synced { file.sync_data() } else { Ok(()) }
        };
        host::spawn_blocking(write).await.map_err(io::Error::other)??;
        if durability == Durability::Synced
            && let Some(syncing) = self.disk.syncing()
        {
            syncing.await?;
        }
        Ok(())
    }

    fn open_or_create(&self) -> io::Result<Arc<dyn LogFile>> {
        match self.disk.open(&self.path()) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            opened => return opened,
        }
        let folder = self.member_dir.join(FOLDER);
        self.disk.make_dir(&folder)?;
        let file = self.disk.create(&self.path(), 0)?;
        self.disk.sync_dir(&folder)?;
        self.disk.sync_dir(&self.member_dir)?;
        Ok(file)
    }

    fn path(&self) -> PathBuf {
        self.member_dir.join(FOLDER).join(FILE)
    }
}

fn encode(marks: &Marks) -> String {
    let mut lines = String::new();
    for (member, mark) in marks {
        let text = mark::named(*member, mark);
        let line = format!("{:08x} {text}", crc32c::crc32c(text.as_bytes()));
        lines += &format!("{line:width$}\n", width = LINE_BYTES - 1);
    }
    lines
}

/// A member has a second line after the list has shrunk.
fn decode(bytes: &[u8]) -> Marks {
    let mut marks = Marks::new();
    for (member, mark) in bytes.chunks(LINE_BYTES).filter_map(decode_line) {
        marks.entry(member).and_modify(|known| *known = known.merged(mark)).or_insert(mark);
    }
    marks
}

fn decode_line(line: &[u8]) -> Option<(u64, mark::Mark)> {
    let (checksum, text) = str::from_utf8(line).ok()?.trim_end().split_once(' ')?;
    let is_whole = u32::from_str_radix(checksum, 16) == Ok(crc32c::crc32c(text.as_bytes()));
    mark::parse_named(text).filter(|_| is_whole)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn marks(texts: &[&str]) -> Marks {
        texts.iter().map(|text| mark::parse_named(text).expect("a mark")).collect()
    }

    #[test]
    fn a_damaged_line_is_skipped_and_an_old_one_is_merged() {
        let longest = format!("{0:x}={0}.{0:x}/{0}.{0:x}.{0}/{0}.{0:x}.{0}", u64::MAX);
        let all = marks(&["1=2.a/2.a.7/2.a.5", &longest]);
        let text = encode(&all);
        assert_eq!(text.len(), 2 * LINE_BYTES);
        assert_eq!(decode(text.as_bytes()), all);
        assert_eq!(decode(text.replace("2.a.7", "2.a.9").as_bytes()), marks(&[&longest]));
        assert_eq!(decode((text + &encode(&marks(&["1=1.a/1.a.3/1.a.3"]))).as_bytes()), all);
        assert_eq!(decode(&[0; 700]), Marks::new());
    }
}
