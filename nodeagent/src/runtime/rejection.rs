//! Records the operator's files that the last start could not use, so that `balsa status` can show them.
//!
//! A rejection holds until one of its files changes. Every function blocks.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use tracing::warn;

use super::operator_file;
use crate::state_file;

/// In containerd's folder.
const FILE: &str = "rejected.json";

#[derive(PartialEq, Serialize, Deserialize)]
pub struct Rejection {
    /// The cause and the remedy.
    pub message: String,
    stamps: Vec<(PathBuf, Option<String>)>,
}

impl Rejection {
    pub fn of(files: &[PathBuf], message: String) -> Self {
        Self {
            message,
            stamps: files.iter().map(|path| (path.clone(), operator_file::stamp(path))).collect(),
        }
    }

    pub fn holds(&self) -> bool {
        self.stamps
            .iter()
            .all(|(path, stamp)| !operator_file::is_absent(path) && operator_file::stamp(path) == *stamp)
    }
}

pub fn load(folder: &Path) -> std::io::Result<Vec<Rejection>> {
    state_file::read_io(&folder.join(FILE), "restart the node agent").map(Option::unwrap_or_default)
}

pub fn save(folder: &Path, rejections: Vec<Rejection>) {
    if !load(folder).is_ok_and(|old| old == rejections)
        && let Err(error) = state_file::write(&folder.join(FILE), &rejections)
    {
        warn!(%error, "balsa status cannot show which files this start has rejected");
    }
}
