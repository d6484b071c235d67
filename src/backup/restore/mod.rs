//! `balsa restore` rebuilds a cluster from a backup, with this machine as its only control plane.
//! Containers keep running.
//!
//! 1. [`plan`] checks the backup against the machine, and changes nothing.
//! 2. [`files`] sets the old data aside and writes the new. The process then becomes `balsa up`.
//! 3. [`crate::backup::after_restore::others`] deletes the records of the other members, and prints a join line for each machine.
//! 4. On every other machine, [`crate::backup::after_restore::fence`] notices the higher epoch.
//!
//! The store gets a new cluster id and a new CA, so no surviving member or apiserver can connect to it.
//! [`recover`] takes the same steps with the data of a surviving member. [`rehearsal`] takes the first two in a [`sandbox`].

mod files;
mod former;
mod plan;
mod readable;
pub mod recover;
mod rehearsal;
mod replaced_ca;
mod salvage;
mod sandbox;

use std::ffi::OsString;
use std::os::unix::process::CommandExt;

use anyhow::{Context, Result, ensure};

use crate::backup::archive::Checked;
use crate::backup::{Destination, IdentityFile};
use crate::cluster::machines::backup_policy::Policy;
use crate::cluster::settings;
use crate::host::layout::Layout;
use crate::host::lock::{self, DataDirLock};
use crate::machine::up::preflight;
use former::Former;
use plan::{Loss, Plan};
pub use rehearsal::READING_FLAGS;

#[derive(clap::Args)]
#[group(id = "RestoreArgs")]
pub struct Args {
    /// A backup or a plain etcd snapshot: a path or s3://BUCKET/KEY.
    #[arg(conflicts_with_all = ["print_flags", "external_store"])]
    file: String,

    /// Only test the backup: restore it into a temporary directory without a network, read all objects through an API server, and
    /// delete it again. This is safe on a running machine.
    #[arg(long, conflicts_with_all = ["no_start", "only"])]
    rehearse: bool,

    #[command(flatten)]
    identity: IdentityFile,

    #[command(flatten)]
    loss: Loss,

    #[command(flatten)]
    pub up: settings::Args,
}

/// Returns only with an error, or after a rehearsal.
pub async fn run(args: Args) -> Result<()> {
    preflight::check_root()?;
    let layout = Layout::under(&args.up.data_dir)?;
    if args.rehearse {
        return rehearsal::run(args, &layout).await;
    }
    let _lock = lock_stopped(&layout)?;
    let former = Former::read(&layout)?;
    let backup = read_backup(&args.file, &args.identity, &args.up, &former).await?;
    carry_out(&Plan::make(backup, former, args.up, layout, args.loss)?)?;
    become_up(Some(&args.file))
}

fn lock_stopped(layout: &Layout) -> Result<DataDirLock> {
    ensure!(
        !lock::is_held(layout),
        "balsa runs with --data-dir {}: stop it first; containers go on running",
        layout.data_dir.display()
    );
    DataDirLock::acquire(layout, &[])
}

async fn read_backup(
    file: &str,
    identity: &IdentityFile,
    up: &settings::Args,
    former: &Former,
) -> Result<Checked> {
    let saved = former.state.as_ref().and_then(|state| Policy::in_force(state, &former.settings()).ok());
    let endpoint = up.backup.location.or(&saved.unwrap_or_default().location).backup_s3_endpoint;
    let (destination, name) = Destination::of_file(file, endpoint.as_deref())?;
    destination.read(name, identity.read().await?, &up.data_dir).await
}

fn carry_out(plan: &Plan) -> Result<()> {
    let state = &plan.settings.state;
    preflight::check(&plan.settings)?;
    println!("restoring {}", plan.backup);
    let revision = files::write(plan)?;
    println!("the store goes on at revision {revision}; all join tokens are void");
    if let Some(url) = state.unconfirmed_endpoint() {
        println!(
            "the kubeconfig and join commands name this machine until {url} leads to the restored cluster"
        );
    }
    if state.cluster.is_spare {
        println!(
            "this machine is a spare: it claims no floating address and keeps its backups locally until it is started with --take-over"
        );
    }
    if plan.policy.recipients.encrypts() {
        let keys = plan.policy.recipients.backup_recipient.as_deref().unwrap_or_default();
        println!("new backups are encrypted to {}", keys.join(", "));
    }
    if plan.policy.period().is_none() {
        println!("this machine takes no backups until you run balsa config set backup-every=DURATION");
    }
    Ok(())
}

/// Returns only with an error. A restart repeats the arguments of the process, and must not restore again.
fn become_up(file: Option<&str>) -> Result<()> {
    let words = as_up(std::env::args_os(), file);
    Err(std::process::Command::new(std::env::current_exe()?).args(words).exec()).context("start balsa up")
}

fn as_up(words: impl Iterator<Item = OsString>, file: Option<&str>) -> Vec<OsString> {
    let (mut words, mut kept) = (words.skip(2), vec!["up".into()]);
    while let Some(word) = words.next() {
        let text = word.to_string_lossy().into_owned();
        match text.split('=').next() {
            Some("--identity" | "--keys-from") if text.contains('=') => {}
            Some("--identity" | "--keys-from") => drop(words.next()),
            Some("--drop-unreadable" | "--revert-ca") => {}
            _ if Some(&*text) == file => {}
            _ => kept.push(word),
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_start_after_a_restore_gets_only_the_flags_of_up() {
        let line = "balsa restore f --identity k --drop-unreadable --revert-ca --keys-from=b --node-name m1";
        assert_eq!(super::as_up(line.split(' ').map(Into::into), Some("f")), ["up", "--node-name", "m1"]);
    }
}
