//! How far a restore has come on this machine, and whether the machine may start.

use std::path::PathBuf;

use anyhow::{Result, anyhow, ensure};
use serde::{Deserialize, Serialize};

use super::{Identity, State};
use crate::host::layout::Layout;
use crate::host::presence::exists;

/// The work that a restore has left on a machine. It is part of `machine.json`, so it survives a crash.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Stage {
    /// The store still has the records of the former members.
    Written { prints_tokens: bool },
    /// The lines for these machines are not printed yet.
    Cleared { prints_tokens: bool, machines: Vec<Identity> },
    /// The cluster was restored on another machine, as the apiserver at this URL has told.
    Superseded { by: String },
}

/// Refuses to start a machine whose data is half restored, or older than a restore.
pub fn check_may_start(layout: &Layout, state: &State) -> Result<()> {
    ensure!(
        state.token_id.is_some() || !exists(&marker(layout))?,
        "a restore of this machine was interrupted: run balsa restore again, or balsa recover if you used that"
    );
    match &state.restore {
        Some(Stage::Superseded { by }) => Err(superseded(state, by)),
        Some(Stage::Written { .. } | Stage::Cleared { .. }) | None => Ok(()),
    }
}

/// Exists while the directory is incomplete. Without it, `balsa up` could make an empty cluster and end all containers.
pub fn marker(layout: &Layout) -> PathBuf {
    layout.data_dir.join("restoring")
}

pub fn superseded(state: &State, by: &str) -> anyhow::Error {
    anyhow!(
        "the cluster at {by} was restored from a backup: join again with the line that balsa restore or {} prints there; containers go on running",
        state.identity.role.token_command()
    )
}
