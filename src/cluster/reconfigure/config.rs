//! `balsa config get | set | unset`.

use std::path::PathBuf;

use anyhow::Result;

use super::edit::{self, Edit};
use super::rollout::Rollout;
use crate::cli::table;
use crate::cluster::certs::Wait;
use crate::cluster::certs::order::Dispatcher;
use crate::cluster::machines::State;
use crate::cluster::machines::shared_config::SharedConfig;
use crate::cluster::operation_lock::ClusterLock;
use crate::cluster::settings::shared;
use crate::host::layout::Layout;

#[derive(clap::Args)]
pub struct Args {
    #[command(subcommand)]
    verb: Verb,

    /// Data directory of this machine, as given to `balsa up` or `balsa join`.
    #[arg(long, global = true, value_name = "DIR", default_value = "/var/lib/balsa")]
    data_dir: PathBuf,
}

#[derive(clap::Subcommand)]
enum Verb {
    /// Show the settings as this machine has them.
    Get {
        /// Print only the value of this setting.
        #[arg(value_parser = edit::checked_name)]
        name: Option<String>,
    },
    /// Change settings on all machines. They restart their components one after another; containers keep running.
    Set {
        /// NAME is one that `balsa config get` lists, or apiserver.FLAG, controllers.FLAG or scheduler.FLAG.
        #[arg(value_name = "NAME=VALUE", required = true, value_parser = Edit::set)]
        edits: Vec<Edit>,
        #[command(flatten)]
        reach: Reach,
    },
    /// Return settings to their defaults on all machines.
    Unset {
        /// Settings to reset.
        #[arg(value_name = "NAME", required = true, value_parser = Edit::unset)]
        edits: Vec<Edit>,
        #[command(flatten)]
        reach: Reach,
    },
}

#[derive(clap::Args)]
struct Reach {
    /// Change only this machine's copy, without the API. Use it when a setting keeps the machine from starting.
    #[arg(long, conflicts_with = "timeout")]
    local: bool,
    #[command(flatten)]
    wait: Wait,
}

pub async fn run(args: Args) -> Result<()> {
    let layout = &Layout::under(&args.data_dir)?;
    match args.verb {
        Verb::Get { name } => show(layout, name.as_deref()),
        Verb::Set { edits, reach } | Verb::Unset { edits, reach } => match reach.local {
            true => change_here(layout, &edits),
            false => change(&Dispatcher::open(layout, reach.wait.timeout)?, &edits).await,
        },
    }
}

fn show(layout: &Layout, name: Option<&str>) -> Result<()> {
    let (state, config) = (State::load(layout)?, SharedConfig::load(layout)?);
    let mut values = shared::values(&config.applied_to(&state.cluster)?);
    values.extend(config.flags);
    if let Some(name) = name {
        println!("{}", values.remove(name).unwrap_or_default());
        return Ok(());
    }
    let rows = values.into_iter().map(|(name, value)| {
        let is_held = edit::field(&name).is_none_or(|field| config.fields.contains_key(field));
        [name, if is_held { "cluster" } else { "machine" }.to_owned(), value]
    });
    print!("{}", table::render(["NAME", "HELD BY", "VALUE"], rows));
    Ok(())
}

async fn change(dispatcher: &Dispatcher, edits: &[Edit]) -> Result<()> {
    let admin = &dispatcher.admin;
    // A mistake is reported without waiting for any machine.
    edit::apply(edits, SharedConfig::load(&admin.layout)?, &admin.state)?;
    ClusterLock::hold(&admin.store, "balsa config", async |lock| {
        let mut rollout = Rollout::begin(dispatcher, lock).await?;
        let next = edit::apply(edits, rollout.config.clone(), &admin.state)?;
        check_new_vip(&rollout.config, &next, &admin.state)?;
        rollout.advance(next).await?;
        rollout.reach_other_machines().await?;
        println!("the settings are in effect");
        Ok(())
    })
    .await
}

fn check_new_vip(old: &SharedConfig, new: &SharedConfig, state: &State) -> Result<()> {
    let known = [state.cluster.control_plane_vip, old.applied_to(&state.cluster)?.control_plane_vip];
    match new.applied_to(&state.cluster)?.control_plane_vip {
        Some(vip) if !known.contains(&Some(vip)) => crate::machine::vip::check_unused(*vip.ip()),
        Some(_) | None => Ok(()),
    }
}

fn change_here(layout: &Layout, edits: &[Edit]) -> Result<()> {
    let state = State::load(layout)?;
    edit::apply(edits, SharedConfig::load(layout)?, &state)?.with_next_version().install(layout)?;
    println!(
        "only this machine's copy is changed: start it, then repeat the command on a control plane without --local"
    );
    Ok(())
}
