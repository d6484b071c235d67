//! `balsa restore`: makes this machine the only control plane of the cluster in a backup. Containers go on running.
//!
//! 1. [`plan`] checks the backup against the machine, and changes nothing.
//! 2. [`files`] sets the old data aside and writes the new. The process then becomes `balsa up`.
//! 3. [`others`] deletes the records of the other members, and prints a join line for each machine.
//! 4. On every other machine, [`fence`] notices the higher epoch.
//!
//! The store gets a new cluster id and a new CA, so no surviving member or apiserver can connect to it.

pub mod fence;
mod files;
pub mod others;
mod plan;

use std::ffi::OsString;
use std::os::unix::process::CommandExt;

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};

pub use files::marker;

use crate::machine::{Identity, State};
use crate::presence::exists;
use crate::up::layout::Layout;
use crate::up::lock::{self, DataDirLock};
use crate::up::{self, preflight};
use plan::Plan;

#[derive(clap::Args)]
#[group(id = "RestoreArgs")]
pub struct Args {
    /// A backup or a plain etcd snapshot: a path or s3://BUCKET/KEY.
    #[arg(conflicts_with_all = ["print_flags", "external_store"])]
    file: String,

    #[command(flatten)]
    pub up: up::Args,
}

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

/// Returns only with an error.
pub async fn run(args: Args) -> Result<()> {
    preflight::check_root()?;
    let layout = Layout::under(&args.up.data_dir)?;
    ensure!(
        !lock::is_held(&layout),
        "balsa runs with --data-dir {}: stop it first; containers go on running",
        layout.data_dir.display()
    );
    let _lock = DataDirLock::acquire(&layout, &[])?;
    let plan = Plan::make(&args.file, args.up, layout).await?;
    preflight::check(&plan.settings)?;
    println!("restoring {}", plan.backup);
    let revision = files::write(&plan)?;
    println!("the store goes on at revision {revision}; all join tokens are void");
    if plan.settings.state.backup.period().is_none() {
        println!("this machine takes no backups until it is started with --backup-every");
    }
    // A restart repeats the arguments of the process, and must not restore again.
    let words = as_up(std::env::args_os(), &args.file);
    Err(std::process::Command::new(std::env::current_exe()?).args(words).exec()).context("start balsa up")
}

/// Refuses to start a machine whose data is half restored, or older than a restore.
pub fn check_may_start(layout: &Layout, state: &State) -> Result<()> {
    ensure!(
        state.token_id.is_some() || !exists(&marker(layout))?,
        "a restore of this machine was interrupted: run balsa restore again"
    );
    match &state.restore {
        Some(Stage::Superseded { by }) => Err(fence::superseded(state, by)),
        Some(Stage::Written { .. } | Stage::Cleared { .. }) | None => Ok(()),
    }
}

fn as_up(words: impl Iterator<Item = OsString>, file: &str) -> Vec<OsString> {
    let flags = words.skip(2).filter(|word| word != file);
    std::iter::once("up".into()).chain(flags).collect()
}
