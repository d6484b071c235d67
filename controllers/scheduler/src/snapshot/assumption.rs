//! Changes that a decision needs before its pod can be bound. The snapshot shows them before they are written.

use std::sync::Arc;

use balsa_client::ObjectKey;
use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim};

use super::Snapshot;
use crate::devices::{Grant, Progress};
use crate::facts::PodFacts;

#[derive(Clone)]
pub enum Assumption {
    /// The volume gets a `claimRef`.
    Volume { before: Arc<PersistentVolume>, after: Arc<PersistentVolume> },
    /// The claim gets [`super::storage::SELECTED_NODE`].
    Claim { before: Arc<PersistentVolumeClaim>, after: Arc<PersistentVolumeClaim> },
    /// A resource claim gets its devices and is reserved for the pod.
    Devices(Arc<Grant>),
}

pub struct Placement {
    pub node: String,
    pub assumptions: Vec<Assumption>,
}

impl Snapshot {
    pub fn suppose(&mut self, pod: &Arc<PodFacts>, placement: &Placement) {
        self.put_pod(pod.footprint.clone(), &placement.node);
        for assumption in placement.assumptions.iter().cloned() {
            match assumption {
                Assumption::Volume { after, .. } => {
                    self.storage.volumes.set(ObjectKey::of(&*after), Some(after))
                }
                Assumption::Claim { after, .. } => {
                    self.storage.claims.set(ObjectKey::of(&*after), Some(after))
                }
                Assumption::Devices(grant) => self.devices.claims.hold(pod, &grant, Progress::Writing),
            }
        }
    }

    /// Undoes the last [`Snapshot::suppose`], of which nothing may have been written.
    pub fn retract(&mut self, pod: &PodFacts, placement: &Placement) {
        self.take_off(&pod.uid);
        for assumption in placement.assumptions.iter().cloned() {
            match assumption {
                Assumption::Volume { before, .. } => {
                    self.storage.volumes.set(ObjectKey::of(&*before), Some(before))
                }
                Assumption::Claim { before, .. } => {
                    self.storage.claims.set(ObjectKey::of(&*before), Some(before))
                }
                Assumption::Devices(grant) => self.devices.claims.end_hold(&pod.uid, &grant.key),
            }
        }
    }
}
