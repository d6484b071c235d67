//! `balsa recover` continues a cluster from this machine's store member after the majority is lost.
//!
//! It restores a snapshot of the member. The lost members may have had later writes and may come back, so the cluster
//! needs all that a restore gives: a higher revision, a new epoch, and a store that they cannot connect to.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use jiff::Timestamp;

use super::former::Former;
use super::plan::{Loss, Plan};
use super::{become_up, carry_out, lock_stopped, read_backup, salvage};
use crate::backup::after_restore::fence;
use crate::backup::archive::{self, Checked, Files, Manifest};
use crate::backup::{IdentityFile, most_advanced};
use crate::cluster::machines::restore_stage::{check_may_start, superseded};
use crate::cluster::machines::shared_config::{FILE, SharedConfig};
use crate::cluster::machines::{State, StoreClient};
use crate::cluster::settings;
use crate::cluster::status::facts::{Health, Store};
use crate::cluster::status::members;
use crate::host::layout::Layout;
use crate::host::step;
use crate::machine::up::preflight;

/// A member without a majority never confirms a read, so each recovery waits this long.
const PATIENCE: Duration = Duration::from_secs(2);

#[derive(clap::Args)]
#[group(id = "RecoverArgs")]
#[command(mut_arg("identity", |arg| arg.requires("keys_from")))]
pub struct Args {
    /// Take the keys that this machine lacks from this backup. A store machine or witness has none, and becomes a control plane.
    #[arg(long, value_name = "BACKUP")]
    keys_from: Option<String>,

    #[command(flatten)]
    identity: IdentityFile,

    #[command(flatten)]
    loss: Loss,

    #[command(flatten)]
    pub up: settings::Args,
}

/// Returns only with an error.
pub async fn run(args: Args) -> Result<()> {
    preflight::check_root()?;
    ensure!(
        args.up.print_flags.is_none() && !args.up.external_store,
        "--print-flags and --external-store are for balsa up: leave them out"
    );
    let layout = Layout::under(&args.up.data_dir)?;
    let _lock = lock_stopped(&layout)?;
    let mut former = Former::read(&layout)?;
    let state = former.state.clone().map_or_else(|| State::load(&layout), Ok)?;
    let snapshot = match former.is_salvaged {
        true => read_snapshot(&layout)?,
        false => check_and_salvage(&layout, &state).await?,
    };
    former.is_salvaged = true;
    let (files, recipients) = keys(&args, &former, &state, &layout).await?;
    let backup =
        Checked { manifest: Some(Manifest::of(&state, Timestamp::now())), files, recipients, ..snapshot };
    carry_out(&Plan::make(backup, former, args.up, layout.clone(), args.loss)?)?;
    tokio::fs::remove_file(layout.recovered_file()).await?;
    become_up(None)
}

async fn check_and_salvage(layout: &Layout, state: &State) -> Result<Checked> {
    check_may_start(layout, state)?;
    if state.is_removed {
        return Err(state.removal());
    }
    ensure!(
        state.identity.role.has_member()
            && state.is_voter
            && balsa_store::data_dir::has_log(&layout.member_dir())?,
        "this machine has no data of a voting store member: run balsa recover on one that has, or use balsa restore"
    );
    let client = StoreClient::new(layout, state);
    let (restored, store, newest) = tokio::join!(
        fence::restored_among(layout, state, state.view.apiservers.clone()),
        members::collect(&client, PATIENCE),
        most_advanced(&client),
    );
    if let Some(server) = restored {
        return Err(superseded(state, &server.url));
    }
    ensure!(
        !has_majority_with(&store, &state.identity.name),
        "most members of the store survive, so it needs no recovery: start balsa here, and take lost machines out with balsa node remove"
    );
    salvage::save_snapshot(layout).map_err(|error| {
        let step = if crate::backup::spool::is_to_blame(&error) {
            "copy this member's data; free some space on its disk, and try again"
        } else {
            "read this member's data; if it is damaged, use another survivor or balsa restore"
        };
        error.context(step)
    })?;
    step::reached("member salvaged");
    let snapshot = read_snapshot(layout)?;
    if let Some((theirs, url)) = newest {
        let ours = snapshot.status.revision;
        ensure!(
            theirs <= ours,
            "the member at {url} has revision {theirs}, and this one only {ours}: run balsa recover there, or stop balsa there to give up its writes"
        );
    }
    Ok(snapshot)
}

/// Counts the member `own` as running, because the operator has just stopped it.
fn has_majority_with(store: &Store, own: &str) -> bool {
    let voters = store.members.iter().filter(|member| member.votes());
    let alive = voters
        .clone()
        .filter(|member| member.name == own || matches!(member.health, Health::Up | Health::CutOff));
    store.has_majority || 2 * alive.count() > voters.count()
}

fn read_snapshot(layout: &Layout) -> Result<Checked> {
    let file = layout.recovered_file();
    archive::read(&file, None, &layout.data_dir).with_context(|| format!("read {}", file.display()))
}

/// Also returns the recipients of the backup that the keys come from.
async fn keys(args: &Args, former: &Former, state: &State, layout: &Layout) -> Result<(Files, Vec<String>)> {
    let Some(file) = &args.keys_from else {
        return former.keys.clone().map(|own| (own, Vec::new())).with_context(|| {
            format!(
                "this machine lacks the cluster's keys, so its data was only saved in {}: give that file to balsa restore on a control plane, or repeat with --keys-from BACKUP",
                layout.recovered_file().display()
            )
        });
    };
    let backup = read_backup(file, &args.identity, &args.up, former).await?;
    ensure!(
        backup.manifest.is_some_and(|manifest| manifest.cluster.id == state.cluster.id),
        "{file} does not hold the keys of this cluster: give a file that balsa backup wrote in it"
    );
    let files = match &former.keys {
        Some(own) => with_keyring_of(own.clone(), &backup.files)?,
        None => backup.files,
    };
    Ok((files, backup.recipients))
}

/// The machine's own keys and settings may be newer, so the backup only adds encryption keys.
fn with_keyring_of(mut own: Files, backup: &Files) -> Result<Files> {
    let parse =
        |files: &Files| files.get(FILE).map(|json| serde_json::from_slice::<SharedConfig>(json)).transpose();
    let Some(saved) = parse(backup).context(FILE)? else { return Ok(own) };
    // A damaged copy is set aside with the machine's other files.
    let mut shared = parse(&own).ok().flatten().unwrap_or_else(|| saved.clone());
    if shared.keyring.is_in_use() {
        let keys = &mut shared.keyring.keys;
        let mut added = saved.keyring.keys;
        added.retain(|key| keys.iter().all(|own| own.name != key.name));
        // The last key counts as the newest.
        keys.splice(..0, added);
    } else {
        shared.keyring = saved.keyring;
    }
    own.insert(FILE.to_owned(), serde_json::to_vec(&shared)?);
    Ok(own)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The first letter of each key is its name, and the last key writes.
    fn files(version: u64, keys: &[&str]) -> Files {
        let keys: Vec<_> = keys.iter().map(|key| json!({"name": key[..1], "secret": key})).collect();
        let keyring = json!({"writer": keys.last().map(|key| &key["name"]), "keys": keys});
        let shared: SharedConfig =
            serde_json::from_value(json!({"version": version, "keyring": keyring})).unwrap();
        [(FILE.to_owned(), serde_json::to_vec(&shared).unwrap())].into()
    }

    #[test]
    fn a_backup_adds_keys_and_replaces_none() {
        let backup = files(1, &["a1", "b1"]);
        for (own, merged) in [
            (Files::new(), backup.clone()),
            ([(FILE.to_owned(), b"{".to_vec())].into(), backup.clone()),
            (files(2, &[]), files(2, &["a1", "b1"])),
            (files(2, &["b2", "c2"]), files(2, &["a1", "b2", "c2"])),
        ] {
            assert_eq!(with_keyring_of(own, &backup).unwrap(), merged);
        }
        assert_eq!(with_keyring_of(files(2, &["c2"]), &Files::new()).unwrap(), files(2, &["c2"]));
    }
}
