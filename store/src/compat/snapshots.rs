//! Released functions that read all keys of a snapshot.

use crate::backend::Backend;
use crate::snapshot_file::import::{Imported, import_without};
use crate::snapshot_file::restore::{Options, RestoreError, Restored, restore_without};
use crate::snapshot_file::{BoltFile, FileError};

pub fn restore(options: &Options) -> Result<Restored, RestoreError> {
    restore_without(options, &|_| false)
}

pub fn import(file: &BoltFile, backend: &dyn Backend) -> Result<Imported, FileError> {
    import_without(file, backend, &|_| false)
}
