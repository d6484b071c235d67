//! The file `hold-level` in a member's data directory keeps the cluster at its present [level](crate::cluster::level).
//!
//! While the file exists, the member publishes the level in force instead of its program's. One such member holds the whole
//! cluster. The file must exist before the newer program starts; its removal takes effect without a restart.
//! It is a file because an older program would refuse an unknown flag.

#![expect(clippy::disallowed_methods, reason = "runs in `in_place`")]

use std::fs::File;
use std::io;
use std::path::Path;

use balsa_base::blocking::in_place;

const FILE: &str = "hold-level";

/// Creates the file durably. The data directory must exist.
pub fn hold(data_dir: &Path) -> io::Result<()> {
    in_place(|| {
        File::options().create(true).append(true).open(data_dir.join(FILE))?.sync_all()?;
        File::open(data_dir)?.sync_all()
    })
}

/// Removes the file, if there is one.
pub fn release(data_dir: &Path) -> io::Result<()> {
    match in_place(|| std::fs::remove_file(data_dir.join(FILE))) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// An I/O error counts as a hold, since a level that has risen cannot be lowered.
pub fn is_held(data_dir: &Path) -> bool {
    in_place(|| data_dir.join(FILE).try_exists()).unwrap_or(true)
}
