//! Machines of namespaces on one link, on which `balsa` runs with its defaults.
//!
//! [`run`] gives a test an empty [`Site`]. Command lines are single strings, split at spaces.

mod machine;
#[path = "../../e2e/output.rs"]
mod output;
mod site;
mod steps;
mod timing;
mod verbs;

use std::path::PathBuf;

use anyhow::{Context, Result};
use balsa_lab::binary;

pub use machine::Machine;
pub use output::{says, stdout_of};
pub use site::{Site, run};
pub use timing::{PATIENCE, longest_gap, timed, until};
pub use verbs::join_line_in;

/// Starts a machine for a test that needs no controllers and no containers.
pub const API_ONLY: &str = "up --only store,apiserver,keeper";

/// The program under test: the one that `BALSA_PACKAGED` names, or else the one that cargo built.
pub fn program() -> Result<PathBuf> {
    let path = std::env::var_os("BALSA_PACKAGED").map_or_else(|| binary("balsa"), |path| Ok(path.into()))?;
    path.canonicalize().with_context(|| format!("find {}", path.display()))
}
