//! `snapshot` saves, inspects and restores snapshot files.
//!
//! `save` asks a server, ours or a stock one; the other two work on files alone and need no server.

pub mod restore;
pub mod save;
pub mod status;

use balsa_base::causes::with_causes;
use balsa_store::snapshot_file::FileError;
use clap::Subcommand;

use super::failure::{ERROR, Failure};
use super::flags::Flags;

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Download a snapshot from one member into a file
    Save(save::Args),
    /// Show the hash, revision, key count and size of a snapshot file
    Status(status::Args),
    /// Create a Balsa data directory from a Balsa or etcd snapshot
    Restore(Box<restore::Args>),
}

pub async fn run(flags: &Flags, verb: Verb) -> Result<(), Failure> {
    match verb {
        Verb::Save(args) => save::run(flags, args).await,
        Verb::Status(args) => status::run(flags, &args),
        Verb::Restore(args) => restore::run(*args),
    }
}

/// An error of a file, with its causes, in one line.
pub(super) fn file_failure(error: &dyn std::error::Error) -> Failure {
    Failure::new(ERROR, with_causes(error))
}

impl From<FileError> for Failure {
    fn from(error: FileError) -> Self {
        file_failure(&error)
    }
}
