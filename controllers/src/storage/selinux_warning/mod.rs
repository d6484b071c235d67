//! selinux-warning: reports pods that could not share a volume on one node if it were mounted with `-o context` (KEP-1710).
//!
//! Keys are pods. A conflict gets one event on each of its two pods, and is in a metric while it lasts. No object is changed.

mod conflict;
mod disk;
mod mounts;

use std::collections::BTreeSet;
use std::sync::Arc;

use balsa_client::ObjectKey;
use balsa_controller_runtime::disk::of_volume;
use balsa_controller_runtime::metrics::{self, Labels};
use balsa_controller_runtime::object::{key_of, name_of};
use balsa_controller_runtime::pod::is_terminated;
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::action::{Action, Severity};
use balsa_controller_runtime::reconcile::world::{Change, World};
use balsa_controller_runtime::volume::volume_name;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{PersistentVolume, Pod};

use self::conflict::{Conflict, conflicts};
use self::mounts::mounts;
use crate::limits::SELINUX_CONFLICTS_OF_POD;

pub const CONTROLLER: Controller =
    Controller { name: "selinux-warning-controller", workers: 1, keys: &keys, plan: &plan };

/// The findings about a pod that have had their events.
#[derive(Default, PartialEq)]
struct Reported {
    conflicts: BTreeSet<Conflict>,
    /// Volumes that the pod's own containers mount with different labels.
    ambiguous_volumes: BTreeSet<String>,
}

/// Lets `/metrics` show the conflicts in `world`, if this controller is among the running ones.
pub fn export_metric(world: &Arc<World>, running: &[Controller]) {
    if running.iter().any(|controller| controller.name == CONTROLLER.name) {
        let world = Arc::downgrade(world);
        metrics::read_selinux_conflicts_from(move || {
            world.upgrade().map(|world| series(&world)).unwrap_or_default()
        });
    }
}

pub(crate) fn series(world: &World) -> Vec<Labels> {
    let reports: Vec<_> =
        world.pods.list().iter().filter_map(|pod| world.memory.recall::<Reported>(&**pod)).collect();
    reports.iter().flat_map(|reported| &reported.conflicts).map(Conflict::labels).collect()
}

fn keys(world: &World, change: &Change) -> Vec<ObjectKey> {
    let users = |volume: &PersistentVolume| -> Vec<_> {
        let sharing = of_volume(volume).into_iter().flat_map(|disk| disk::users(world, &disk));
        sharing.chain(disk::claimants(world, volume)).map(|pod| key_of(&pod.metadata)).collect()
    };
    match change {
        Change::Pod(delta)
            if delta.old.as_ref().zip(delta.new.as_ref()).is_none_or(|(old, new)| matters(old, new)) =>
        {
            let rivals =
                delta.states().flat_map(|pod| conflicts(world, pod)).map(|conflict| conflict.other_pod);
            rivals.chain([delta.key()]).collect()
        }
        Change::PersistentVolume(delta) => delta.states().flat_map(users).collect(),
        Change::PersistentVolumeClaim(delta) => world
            .volumes
            .get("", volume_name(delta.latest()))
            .map(|volume| users(&volume))
            .unwrap_or_default(),
        Change::CSIDriver(delta) => {
            let mut volumes = world.volumes.list();
            volumes.retain(|volume| disk::driver_of(volume) == Some(name_of(&delta.latest().metadata)));
            volumes.iter().flat_map(|volume| users(volume)).collect()
        }
        _ => Vec::new(),
    }
}

fn matters(old: &Pod, new: &Pod) -> bool {
    old.metadata.uid != new.metadata.uid || is_terminated(old) != is_terminated(new) || old.spec != new.spec
}

fn plan(world: &World, key: &ObjectKey, _: Timestamp) -> Vec<Action> {
    let Some(pod) = world.pods.find(key) else { return Vec::new() };
    let (old, new) = (world.memory.recall::<Reported>(&*pod).unwrap_or_default(), examine(world, &pod));
    if *old == new {
        return Vec::new();
    }
    let mut actions: Vec<_> =
        new.conflicts.difference(&old.conflicts).map(|conflict| conflict.note(&pod)).collect();
    for volume in new.ambiguous_volumes.difference(&old.ambiguous_volumes) {
        let message = format!(
            "Volume \"{volume}\" is mounted with different SELinux labels: give its containers the same one"
        );
        actions.push(Action::note(&*pod, Severity::Warning, "MultipleSELinuxLabels", message));
    }
    actions.push(Action::remember(&*pod, new));
    actions
}

fn examine(world: &World, pod: &Pod) -> Reported {
    if is_terminated(pod) {
        return Reported::default();
    }
    let ambiguous = mounts(world, pod).into_iter().filter(|mount| mount.label.is_none());
    Reported {
        conflicts: conflicts(world, pod).into_iter().take(SELINUX_CONFLICTS_OF_POD).collect(),
        ambiguous_volumes: ambiguous.map(|mount| mount.volume).collect(),
    }
}
