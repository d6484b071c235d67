//! A log file that is rotated at a size. Old files are compressed and removed in the background.
//!
//! They are named as etcd and kube-apiserver name theirs, `audit-2026-01-31T12-00-00.000.log`. No file of another name is touched.

#![expect(clippy::disallowed_methods, reason = "a log blocks its writer, as standard error does")]

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use flate2::Compression;
use flate2::write::GzEncoder;
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use parking_lot::Mutex;

const STAMP: &str = "%Y-%m-%dT%H-%M-%S%.3f";
const DAY: Duration = Duration::from_secs(24 * 3600);

/// Zeroes mean: without bounds.
#[derive(Clone, Copy, Debug, Default)]
pub struct Rotation {
    pub most_bytes: u64,
    pub most_backups: usize,
    pub most_days: u32,
    pub compresses: bool,
    /// Old files are named by local time instead of UTC.
    pub local_time: bool,
}

impl Rotation {
    fn zone(&self) -> TimeZone {
        if self.local_time { TimeZone::system() } else { TimeZone::UTC }
    }
}

pub struct LogFile {
    path: PathBuf,
    rotation: Rotation,
    file: File,
    size_bytes: u64,
    /// The end of the file is a piece of a line: the disk was full.
    is_torn: bool,
    /// One tidying at a time.
    tidying: Arc<Mutex<()>>,
}

impl LogFile {
    /// Makes the file and the folders above it, for the server's user alone. A link stays, and its target is rotated. A device or
    /// pipe is not rotated.
    pub fn open(path: &Path, rotation: Rotation) -> io::Result<LogFile> {
        if let Some(folder) = path.parent().filter(|folder| !folder.as_os_str().is_empty()) {
            fs::DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
        }
        let file = append_to(path, 0o600)?;
        let metadata = file.metadata()?;
        let is_link_to_file = metadata.is_file() && path.is_symlink();
        let log = LogFile {
            path: if is_link_to_file { path.canonicalize()? } else { path.to_owned() },
            rotation: if metadata.is_file() { rotation } else { Rotation::default() },
            file,
            size_bytes: metadata.len(),
            is_torn: false,
            tidying: Arc::default(),
        };
        log.tidy();
        Ok(log)
    }

    /// Writes nothing if the file is full and cannot be rotated.
    pub fn write(&mut self, lines: &[u8]) -> io::Result<()> {
        self.make_room(lines)?;
        self.append(lines)
    }

    fn make_room(&mut self, lines: &[u8]) -> io::Result<()> {
        let is_full = self.size_bytes + lines.len() as u64 > self.rotation.most_bytes;
        if self.rotation.most_bytes > 0 && is_full && self.size_bytes > 0 { self.turn_over() } else { Ok(()) }
    }

    fn append(&mut self, lines: &[u8]) -> io::Result<()> {
        if self.is_torn {
            self.file.write_all(b"\n")?;
            self.is_torn = false;
        }
        let written = self.file.write_all(lines);
        self.is_torn = written.is_err();
        self.size_bytes += lines.len() as u64;
        written
    }

    fn turn_over(&mut self) -> io::Result<()> {
        let mode = self.file.metadata()?.permissions().mode();
        let mut time = Timestamp::now();
        while self.backup_name(time).try_exists()? {
            time += Duration::from_millis(1);
        }
        // It is not there if somebody else moved it away.
        match fs::rename(&self.path, self.backup_name(time)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        self.file = append_to(&self.path, mode)?;
        (self.size_bytes, self.is_torn) = (0, false);
        self.tidy();
        Ok(())
    }

    /// The parts of the path around the time of a backup.
    fn name_parts(path: &Path) -> (String, String) {
        let extension =
            path.extension().map_or_else(String::new, |text| format!(".{}", text.to_string_lossy()));
        let stem = path.file_stem().unwrap_or_default().to_string_lossy();
        (format!("{stem}-"), extension)
    }

    fn backup_name(&self, time: Timestamp) -> PathBuf {
        let (start, end) = Self::name_parts(&self.path);
        self.path
            .with_file_name(format!("{start}{}{end}", time.to_zoned(self.rotation.zone()).strftime(STAMP)))
    }

    /// Compressing takes seconds, which nobody should wait for.
    fn tidy(&self) {
        let (path, rotation, tidying) = (self.path.clone(), self.rotation, self.tidying.clone());
        std::thread::spawn(move || {
            let _one = tidying.lock();
            if let Err(error) = tidy(&path, &rotation) {
                tracing::warn!(%error, path = %path.display(), "old logs cannot be compressed or removed");
            }
        });
    }
}

/// For a process's own log, which goes on in the full file if that cannot be rotated.
impl Write for LogFile {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        if let Err(error) = self.make_room(line) {
            eprintln!("the log file {} is not rotated: {error}", self.path.display());
        }
        self.append(line).map(|()| line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Opens a log that is never rotated.
pub fn append_to(path: &Path, mode: u32) -> io::Result<File> {
    OpenOptions::new().create(true).append(true).mode(mode).open(path)
}

/// Removes the backups that are too many or too old, and compresses the others.
fn tidy(path: &Path, rotation: &Rotation) -> io::Result<()> {
    let mut backups = backups(path, &rotation.zone())?;
    backups.sort_by_key(|(time, _)| std::cmp::Reverse(*time));
    let oldest = Timestamp::now().checked_sub(DAY * rotation.most_days).unwrap_or(Timestamp::MIN);
    let mut times: Vec<Timestamp> = Vec::new();
    for (time, file) in backups {
        if times.last() != Some(&time) {
            times.push(time);
        }
        let is_surplus = rotation.most_backups > 0 && times.len() > rotation.most_backups;
        if is_surplus || (rotation.most_days > 0 && time < oldest) {
            fs::remove_file(&file)?;
        } else if rotation.compresses && file.extension().is_none_or(|extension| extension != "gz") {
            compress(&file)?;
        }
    }
    Ok(())
}

fn backups(path: &Path, zone: &TimeZone) -> io::Result<Vec<(Timestamp, PathBuf)>> {
    let (start, end) = LogFile::name_parts(path);
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let mut found = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        let name = name.strip_suffix(".gz").unwrap_or(&name);
        let stamp = name.strip_prefix(&start).and_then(|rest| rest.strip_suffix(&end));
        let time = stamp.and_then(|stamp| DateTime::strptime(STAMP, stamp).ok());
        let time = time.and_then(|time| time.to_zoned(zone.clone()).ok());
        found.extend(time.map(|time| (time.timestamp(), entry.path())));
    }
    Ok(found)
}

fn compress(path: &Path) -> io::Result<()> {
    let mut name = path.as_os_str().to_owned();
    name.push(".gz");
    let mode = fs::metadata(path)?.permissions().mode();
    let target = OpenOptions::new().create(true).write(true).truncate(true).mode(mode).open(&name)?;
    let mut encoder = GzEncoder::new(target, Compression::default());
    io::copy(&mut File::open(path)?, &mut encoder)?;
    encoder.finish()?.sync_all()?;
    fs::remove_file(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(folder: &Path) -> Vec<String> {
        let entries = fs::read_dir(folder).expect("a folder");
        let mut names: Vec<String> = entries
            .map(|entry| entry.expect("an entry").file_name().to_string_lossy().into_owned())
            .collect();
        names.sort();
        names
    }

    #[test]
    fn links_to_a_device_and_to_a_file_outlast_rotation() {
        let folder = tempfile::tempdir().expect("a folder");
        let link = folder.path().join("link.log");
        for (target, files) in [("/dev/null", 1), ("real.log", 3)] {
            std::os::unix::fs::symlink(target, &link).expect("a link");
            let mut log =
                LogFile::open(&link, Rotation { most_bytes: 5, ..Rotation::default() }).expect("a log");
            for line in ["one\n", "two\n"] {
                log.write(line.as_bytes()).expect("written");
            }
            assert_eq!(fs::read_link(&link).expect("a link"), Path::new(target));
            assert_eq!(names(folder.path()).len(), files);
            fs::remove_file(&link).expect("removed");
        }
    }

    #[test]
    fn a_full_log_is_turned_over_and_old_ones_go() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("below/audit.log");
        let rotation = Rotation { most_bytes: 10, ..Rotation::default() };
        let mut log = LogFile::open(&path, rotation).expect("a log");
        for line in ["one\n", "two\n", "three\n", "longer than allowed\n", "end\n"] {
            log.write(line.as_bytes()).expect("written");
        }
        assert_eq!(fs::read_to_string(&path).expect("a log"), "end\n");
        let folder = path.parent().expect("a folder");
        assert_eq!(names(folder).len(), 4, "{:?}", names(folder));
        assert_eq!(fs::metadata(&path).expect("a file").permissions().mode() & 0o777, 0o600);

        fs::write(folder.join("audit-2020-01-31T12-00-00.000.log.gz"), "").expect("written");
        fs::write(folder.join("audit-of-another.log"), "").expect("written");
        let keep = Rotation { most_days: 366, most_backups: 2, compresses: true, ..Rotation::default() };
        tidy(&path, &keep).expect("tidied");
        let left = names(folder);
        assert_eq!(left.len(), 4, "{left:?}");
        assert_eq!(left.iter().filter(|name| name.ends_with(".log.gz")).count(), 2, "{left:?}");
    }
}
