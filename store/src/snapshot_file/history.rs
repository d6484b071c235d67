//! Carries the archive in a snapshot file, as a last bucket that etcd and older releases ignore.
//!
//! The records depend on the live values. etcd would keep the bucket while it changes those, so the bucket's name has the
//! revision of the export, and it counts only in a file that is still at that revision.

use std::io::{Seek, Write};

use super::FileError;
use super::writer::BoltWriter;
use crate::archive::{self, dropped, policy};
use crate::backend::{ARCHIVE_START, Column, View};
use crate::limits::ARCHIVE_PAGE_RECORDS;

/// A `Snapshot` request with this metadata asks for the archive. A member that knows it repeats it in the response.
pub const METADATA: &str = "balsa-with-history";

pub(super) fn bucket(revision: i64) -> Vec<u8> {
    format!("~archive-{revision}").into_bytes()
}

/// An empty archive gets no bucket.
pub(super) fn export<W: Write + Seek>(
    view: &dyn View,
    file: &mut BoltWriter<W>,
    wanted: impl Fn() -> bool,
) -> Result<(), FileError> {
    let (mut cursor, mut written) = (view.cursor(Column::Meta, ARCHIVE_START, &[]), 0);
    let newest = archive::newest(view)?;
    let policy = policy::load(view)?;
    cursor.seek(ARCHIVE_START)?;
    if cursor.item().is_some() {
        file.bucket(&bucket(newest.main)).map_err(FileError::Write)?;
    }
    while let Some((key, value)) = cursor.item() {
        if written % ARCHIVE_PAGE_RECORDS == 0 && !wanted() {
            return Err(FileError::Unwanted);
        }
        written += 1;
        if archive::revision_in(key).is_none_or(|at| at <= newest)
            && !dropped::is_dropped(&policy, key, value)
        {
            file.put(key, value).map_err(FileError::Write)?;
        }
        cursor.next()?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backend::{Backend, MemoryBackend};
    use crate::snapshot_file::import::import;
    use crate::snapshot_file::reader::BoltFile;

    #[test]
    fn only_archive_records_of_the_files_own_revision_are_imported() {
        for (revision, key, expected) in [(1, "~p", Some(true)), (7, "~p", Some(false)), (1, "level", None)] {
            let (file, backend) = (tempfile::tempfile().unwrap(), MemoryBackend::new());
            let mut writer = BoltWriter::begin(&file).unwrap();
            writer.bucket(b"key").unwrap();
            writer.bucket(&bucket(revision)).unwrap();
            writer.put(key.as_bytes(), b"").unwrap();
            writer.finish().unwrap();
            let is_there = |_| {
                (&backend as &dyn Backend)
                    .read(|view| view.get(Column::Meta, key.as_bytes()))
                    .unwrap()
                    .is_some()
            };
            assert_eq!(
                import(&BoltFile::of(file).unwrap(), &backend).ok().map(is_there),
                expected,
                "{key} at {revision}"
            );
        }
    }
}
