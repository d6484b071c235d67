//! Decides what a restore writes, and refuses a backup that does not fit the machine.

use anyhow::{Context, Result, bail, ensure};
use balsa_store::snapshot_file::{BoltFile, FileError, records};
use balsa_wire::etcd::mvccpb::KeyValue;
use jiff::Timestamp;
use prost::Message;

use super::former::Former;
use super::readable::Unreadable;
use crate::backup::KEY_FILES;
use crate::backup::archive::{Checked, Files};
use crate::cluster::machines::restore_stage::Stage;
use crate::cluster::machines::{ClusterSettings, State};
use crate::cluster::settings::{self, Args, Settings, address};
use crate::host::layout::Layout;

/// The loss of data that the operator accepts.
#[derive(Clone, Copy, clap::Args)]
pub struct Loss {
    /// Leave out the objects whose encryption key is lost, instead of refusing the data.
    #[arg(long)]
    drop_unreadable: bool,
}

pub struct Plan {
    pub backup: Checked,
    pub former: Former,
    pub keys: Files,
    pub dropped: Unreadable,
    /// The cluster's epoch in it is also the first revision of the new store.
    pub settings: Settings,
}

impl Plan {
    pub fn make(backup: Checked, former: Former, args: Args, layout: Layout, loss: Loss) -> Result<Self> {
        let mut state = first_machine(&args, &layout, former.state.as_ref())?;
        check_cluster(&backup, former.state.as_ref())?;
        let keys = keys(&backup, &layout, &former)?;
        let taken = backup.manifest.as_ref().map_or(0, |manifest| manifest.time.as_microsecond());
        let epoch =
            epoch(Timestamp::now(), &[taken, backup.status.revision, state.cluster.epoch.try_into()?])?;
        if let Some(manifest) = &backup.manifest {
            state.cluster = manifest.cluster.clone();
        }
        if state.cluster.has_foreign_store() {
            println!(
                "the restored cluster uses a store on this machine, and leaves the former etcd as it is"
            );
        }
        let is_spare = former.membership().is_none_or(|former| former.cluster.is_spare);
        state.cluster = ClusterSettings { epoch, is_spare, etcd_servers: Vec::new(), ..state.cluster };
        let settings = Settings::new(args, layout, state)?;
        ensure!(
            !settings.state.cluster.has_foreign_store(),
            "balsa restore cannot write into the store of --etcd-servers: leave the flag out, or restore the backup's snapshot.db with etcd's own tools"
        );
        let dropped = Unreadable::find(&backup.snapshot.path(), &keys, &settings)?;
        if let Some(refusal) = dropped.refusal().filter(|_| !loss.drop_unreadable) {
            bail!(refusal);
        }
        Ok(Self { backup, former, keys, dropped, settings })
    }
}

/// The machine keeps its name, its place and its backup flags. A backup does not hold them.
fn first_machine(args: &Args, layout: &Layout, former: Option<&State>) -> Result<State> {
    let mut state = State::first(&settings::machine_name(args, layout, former)?);
    match former.cloned() {
        Some(State { place, cluster, backup, is_open, .. }) => {
            state = State { place, cluster, backup, is_open, ..state }
        }
        None => args.cluster.found(&mut state.cluster),
    }
    let address = args.node_ip.map_or_else(|| address::find(&state), |given| Ok(given.primary))?;
    state.place = settings::place(args, state.place, address);
    // After --no-start, the output of the first start goes to a log.
    state.restore = Some(Stage::Written { prints_tokens: !args.no_start });
    Ok(state)
}

/// With the store of another cluster, the node would end all of its containers.
fn check_cluster(backup: &Checked, former: Option<&State>) -> Result<()> {
    let remedy = "choose another file, or restore into another --data-dir";
    match (&backup.manifest, former) {
        (Some(manifest), Some(former)) => {
            let (theirs, ours) = (&manifest.cluster.id, &former.cluster.id);
            ensure!(
                theirs == ours,
                "the backup is of the cluster {theirs}, and this machine belongs to {ours}: {remedy}"
            );
        }
        (Some(_), None) => {}
        (None, Some(former)) => {
            let name = &former.identity.name;
            ensure!(
                has_key(backup, &format!("/minions/{name}"))?,
                "the snapshot does not know the node {name}: {remedy}"
            );
        }
        (None, None) => ensure!(
            has_key(backup, "/namespaces/kube-system")?,
            "the snapshot is not of a Kubernetes cluster: use balsactl snapshot restore"
        ),
    }
    Ok(())
}

fn has_key(backup: &Checked, suffix: &str) -> Result<bool> {
    let file = BoltFile::open(&backup.snapshot.path())?;
    let mut is_found = false;
    for bucket in file.buckets()?.iter().filter(|bucket| bucket.name == records::KEY.as_bytes()) {
        file.visit(bucket, |_, value| {
            is_found = is_found
                || KeyValue::decode(value).is_ok_and(|record| record.key.ends_with(suffix.as_bytes()));
            Ok::<(), FileError>(())
        })?;
    }
    Ok(is_found)
}

/// A control plane keeps its own CAs and token key if they are intact, because they may have been replaced since the backup.
fn keys(backup: &Checked, layout: &Layout, former: &Former) -> Result<Files> {
    let own = former.keys.clone();
    if backup.manifest.is_some() {
        let mut keys = backup.files.clone();
        if let (Some(own), Some(_)) = (own, former.membership()) {
            keys.extend(
                own.into_iter().filter(|(name, _)| name != crate::cluster::machines::shared_config::FILE),
            );
        }
        return Ok(keys);
    }
    own.with_context(|| {
        format!(
            "a plain snapshot lacks the cluster's keys: copy {} from a control plane into {}",
            KEY_FILES.join(", "),
            layout.data_dir.display()
        )
    })
}

/// Returns the microseconds since 1970. No store makes a million revisions a second, so this exceeds every revision
/// of the lost store and of earlier restores, even those that this machine never saw. It stays below 2^53 until the
/// year 2255, so clients that read numbers as floats keep it exact.
fn epoch(now: Timestamp, known: &[i64]) -> Result<u64> {
    ensure!(
        known.iter().all(|known| *known < now.as_microsecond()),
        "this machine's clock says {now:.0}, which is before the backup or an earlier restore: set the clock"
    );
    Ok(now.as_microsecond().unsigned_abs())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_that_is_behind_cannot_lower_the_revision() {
        let at = |second| Timestamp::from_second(second).unwrap();
        assert_eq!(epoch(at(10), &[700, 9_000_000]).unwrap(), 10_000_000);
        assert!(epoch(at(9), &[700, 9_000_000]).unwrap_err().to_string().ends_with("set the clock"));
    }
}
