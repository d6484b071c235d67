//! Checks the file system of the data directory: its free space, and its speed before a store is first put on it.

use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::time::{Duration, Instant};

use nix::fcntl::OFlag;
use nix::sys::statvfs::{FsFlags, statvfs};

use super::{Check, Findings, Part, Settings};

/// The store's default quota, and twice the amount below which pods are evicted.
const FREE_BYTES_ADVISED: u64 = 2 << 30;
/// etcd's advice for the sync of its log.
const SYNC_ADVISED: Duration = Duration::from_millis(10);
/// The measurement ends after this many syncs, or after this time.
const SYNCS: usize = 7;
const MEASURING: Duration = Duration::from_millis(200);

pub fn check(settings: &Settings, findings: &mut Findings) {
    let Some(folder) = settings.layout.data_dir.ancestors().find(|folder| folder.exists()) else { return };
    let Ok(fs) = statvfs(folder) else { return };
    let (name, free) = (folder.display(), fs.blocks_available().saturating_mul(fs.fragment_size()));
    if !folder.is_dir() || fs.flags().contains(FsFlags::ST_RDONLY) {
        return findings.error(
            Check::Disk,
            format!("{name} is no folder that can be written: choose another --data-dir"),
        );
    }
    if free < FREE_BYTES_ADVISED && (settings.runs(Part::Store) || settings.runs(Part::NodeAgent)) {
        findings.warning(format!(
            "only {} MiB are free in {name}: make room, or choose another --data-dir",
            free >> 20
        ));
    }
    let store = settings.layout.store_dir();
    let is_new =
        !store.read_dir().is_ok_and(|files| files.flatten().any(|it| it.file_name() != "lost+found"));
    if settings.runs(Part::Store)
        && is_new
        && let Ok(time) = median_sync(if store.is_dir() { &store } else { folder })
        && time > SYNC_ADVISED
    {
        findings.warning(format!(
            "the disk takes {time:.0?} to sync, and every write waits for that: put {} on an SSD",
            store.display()
        ));
    }
}

/// The file has no name, so nothing can be left behind.
fn median_sync(folder: &Path) -> io::Result<Duration> {
    let mut file = File::options().write(true).custom_flags(OFlag::O_TMPFILE.bits()).open(folder)?;
    let mut times = Vec::new();
    while times.len() < SYNCS && times.iter().sum::<Duration>() < MEASURING {
        file.write_all(&[1; 4096])?;
        let started = Instant::now();
        file.sync_data()?;
        times.push(started.elapsed());
    }
    times.sort();
    Ok(times[(times.len() - 1) / 2])
}
