//! `balsa restore` rebuilds a cluster from a backup, with this machine as its only control plane.
//! Containers keep running.
//!
//! 1. [`plan`] checks the backup against the machine, and changes nothing.
//! 2. [`files`] sets the old data aside and writes the new. The process then becomes `balsa up`.
//! 3. [`crate::after_restore::others`] deletes the records of the other members, and prints a join line for each machine.
//! 4. On every other machine, [`crate::after_restore::fence`] notices the higher epoch.
//!
//! The store gets a new cluster id and a new CA, so no surviving member or apiserver can connect to it.

mod files;
mod plan;

use std::ffi::OsString;
use std::os::unix::process::CommandExt;

use anyhow::{Context, Result, ensure};

use crate::layout::Layout;
use crate::lock::{self, DataDirLock};
use crate::settings;
use crate::up::preflight;
use plan::Plan;

#[derive(clap::Args)]
#[group(id = "RestoreArgs")]
pub struct Args {
    /// A backup or a plain etcd snapshot: a path or s3://BUCKET/KEY.
    #[arg(conflicts_with_all = ["print_flags", "external_store"])]
    file: String,

    #[command(flatten)]
    pub up: settings::Args,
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

fn as_up(words: impl Iterator<Item = OsString>, file: &str) -> Vec<OsString> {
    let flags = words.skip(2).filter(|word| word != file);
    std::iter::once("up".into()).chain(flags).collect()
}
