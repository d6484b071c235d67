//! `balsa node` lists, drains and removes machines.

mod drain;
mod removable;
mod remove;

use std::path::PathBuf;

use anyhow::{Result, bail};

use crate::cluster::machines::Admin;
use crate::cluster::status::{self, screen, survey};

#[derive(Debug, clap::Subcommand)]
pub enum Verb {
    /// List the machines with their role, address, node and version.
    List(status::Args),
    /// Cordon a node and evict its pods, respecting their disruption budgets. `kubectl uncordon` makes it schedulable again.
    Drain(Target),
    /// Permanently remove a machine: its store member, its Node and its access. A running machine is drained first.
    Remove {
        #[command(flatten)]
        target: Target,

        /// Do not evict the machine's pods first.
        #[arg(long, conflicts_with_all = ["force", "delete_emptydir_data", "timeout"])]
        no_drain: bool,
    },
}

#[derive(Debug, clap::Args)]
pub struct Target {
    /// Name of the machine, as shown by `balsa status`.
    name: String,

    /// Data directory of this control plane, as given to `balsa up` or `balsa join`.
    #[arg(long, default_value = "/var/lib/balsa")]
    data_dir: PathBuf,

    #[command(flatten)]
    drain: drain::Options,
}

pub async fn run(verb: Verb) -> Result<()> {
    match verb {
        Verb::List(args) => list(&args).await,
        Verb::Drain(target) => {
            drain::run(&Admin::open(&target.data_dir)?.api, &target.name, &target.drain).await
        }
        Verb::Remove { target, no_drain } => {
            remove::run(&Admin::open(&target.data_dir)?, &target.name, (!no_drain).then_some(&target.drain))
                .await
        }
    }
}

async fn list(args: &status::Args) -> Result<()> {
    let facts = survey::collect(&Admin::open(&args.data_dir)?.layout, args.timeout).await?;
    if let Some(error) = &facts.api_error {
        bail!("the API does not list the machines ({error}): see balsa status");
    }
    args.output.print(&screen::machines(&facts, facts.machines.iter()), &facts.machines)
}
