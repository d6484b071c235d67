//! VolumeRestrictions: a ReadWriteOncePod claim serves one pod, and some disks can be written by only one pod of a node.

use balsa_client::ObjectKey;

use crate::facts::{Disk, Footprint, NodeInfo, PodFacts};
use crate::plugin::{Cause, Event, Filter, Plugin, Prepared, Verdict, conflict};
use crate::snapshot::Snapshot;

const IN_USE: &str = "node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access mode already in-use by another pod";

#[derive(Default)]
pub struct VolumeRestrictions;

struct State<'a> {
    disks: &'a [Disk],
    exclusive_claims: Vec<&'a ObjectKey>,
    /// How often other pods use those claims.
    uses: i64,
}

impl Plugin for VolumeRestrictions {
    fn prepare<'a>(&'a self, pod: &'a PodFacts, snapshot: &'a Snapshot) -> Prepared<'a> {
        let mut state = State { disks: &pod.disks, exclusive_claims: Vec::new(), uses: 0 };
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
        !other.disks.is_empty()
            || other.claims.iter().any(|freed| pod.claims.iter().any(|used| used.key == freed.key))
    }
}

impl Filter for State<'_> {
    fn check(&self, node: &NodeInfo) -> Verdict {
        let is_taken =
            |wanted: &Disk| node.pods.iter().flat_map(|pod| &pod.disks).any(|disk| disk.collides(wanted));
        conflict(self.disks.iter().any(is_taken), "node(s) had no available disk")?;
        conflict(self.uses > 0, IN_USE)
    }

    fn count_pod(&mut self, other: &Footprint, _: &NodeInfo, change: i64) {
        self.uses += change
            * other.claims.iter().filter(|used| self.exclusive_claims.contains(&&used.key)).count() as i64;
    }
}
