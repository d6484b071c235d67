//! VolumeRestrictions: a ReadWriteOncePod claim serves one pod, and some disks can be written by only one pod of a node.

use balsa_proto::client::ObjectKey;
use k8s_openapi::api::core::v1::Volume;

use crate::scheduler::plugin::{Cause, Event, Filter, Plugin, Prepared, Verdict, conflict};
use crate::scheduler::snapshot::{NodeInfo, PodFacts, Snapshot};

const IN_USE: &str = "node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access mode already in-use by another pod";

#[derive(Default)]
pub struct VolumeRestrictions;

struct State<'a> {
    disks: Vec<Disk<'a>>,
    exclusive_claims: Vec<&'a ObjectKey>,
    /// How often other pods use those claims.
    uses: i64,
}

struct Disk<'a> {
    id: DiskId<'a>,
    read_only: Option<bool>,
}

#[derive(PartialEq)]
enum DiskId<'a> {
    Gce(&'a str),
    Ebs(&'a str),
    Iscsi(&'a str),
    Rbd { monitor: &'a str, pool: Option<&'a str>, image: &'a str },
}

impl Plugin for VolumeRestrictions {
    fn prepare<'a>(&'a self, pod: &'a PodFacts, snapshot: &'a Snapshot) -> Prepared<'a> {
        let mut state = State { disks: disks(pod).collect(), exclusive_claims: Vec::new(), uses: 0 };
        for used in pod.claims.iter().filter(|used| !used.is_ephemeral) {
            let modes = snapshot.storage.claim(&used.key)?.spec.iter().flat_map(|spec| &spec.access_modes);
            if modes.flatten().any(|mode| mode == "ReadWriteOncePod") {
                state.exclusive_claims.push(&used.key);
                state.uses += snapshot.claim_users.get(&used.key).len() as i64;
            }
        }
        if state.disks.is_empty() && state.exclusive_claims.is_empty() {
            Ok(None)
        } else {
            Ok(Some(Box::new(state)))
        }
    }

    fn causes(&self) -> &'static [Cause] {
        &[Cause::Node, Cause::PodLeft, Cause::Storage]
    }

    fn may_help(&self, pod: &PodFacts, event: Event<'_>, _: &Snapshot) -> bool {
        let Event::PodLeft(other, _) = event else { return event.concerns_claims_of(pod) };
        disks(other).next().is_some()
            || other.claims.iter().any(|freed| pod.claims.iter().any(|used| used.key == freed.key))
    }
}

impl Filter for State<'_> {
    fn check(&self, node: &NodeInfo) -> Verdict {
        let is_taken = |wanted: &Disk<'_>| {
            let mut same = node.pods.iter().flat_map(|pod| disks(pod)).filter(|disk| disk.id == wanted.id);
            same.any(|disk| disk.read_only != Some(true) || wanted.read_only != Some(true))
        };
        conflict(self.disks.iter().any(is_taken), "node(s) had no available disk")?;
        conflict(self.uses > 0, IN_USE)
    }

    fn count_pod(&mut self, other: &PodFacts, _: &NodeInfo, change: i64) {
        self.uses += change
            * other.claims.iter().filter(|used| self.exclusive_claims.contains(&&used.key)).count() as i64;
    }
}

fn disks(pod: &PodFacts) -> impl Iterator<Item = Disk<'_>> {
    pod.spec().volumes.iter().flatten().flat_map(disks_of)
}

fn disks_of(volume: &Volume) -> impl Iterator<Item = Disk<'_>> {
    let gce = volume.gce_persistent_disk.iter().map(|disk| (DiskId::Gce(&disk.pd_name), disk.read_only));
    // Not even readers can share an EBS volume.
    let ebs = volume.aws_elastic_block_store.iter().map(|disk| (DiskId::Ebs(&disk.volume_id), None));
    let iscsi = volume.iscsi.iter().map(|disk| (DiskId::Iscsi(&disk.iqn), disk.read_only));
    let rbd = volume.rbd.iter().flat_map(|disk| {
        disk.monitors.iter().map(|monitor| {
            (DiskId::Rbd { monitor, pool: disk.pool.as_deref(), image: &disk.image }, disk.read_only)
        })
    });
    gce.chain(ebs).chain(iscsi).chain(rbd).map(|(id, read_only)| Disk { id, read_only })
}
