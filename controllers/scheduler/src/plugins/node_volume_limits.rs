//! NodeVolumeLimits: a node attaches no more volumes of a CSI driver than its CSINode allows.
//!
//! A driver with `preventPodSchedulingIfMissing` must also be installed there.

use std::collections::{BTreeSet, HashSet};

use balsa_client::ObjectKey;
use k8s_openapi::api::core::v1::PersistentVolume;

use crate::facts::{Footprint, NodeInfo, PodFacts};
use crate::plugin::{Cause, Event, Plugin, Prepared, Rejection, conflict, filter};
use crate::snapshot::Snapshot;
use crate::snapshot::storage::Storage;

#[derive(Default)]
pub struct NodeVolumeLimits;

#[derive(PartialEq, Eq, Hash)]
struct Attached<'a> {
    driver: &'a str,
    id: VolumeId<'a>,
}

#[derive(PartialEq, Eq, Hash)]
enum VolumeId<'a> {
    Handle(&'a str),
    /// The volume of this claim is still to be made.
    Planned(&'a ObjectKey),
}

impl Plugin for NodeVolumeLimits {
    fn prepare<'a>(&'a self, pod: &'a PodFacts, snapshot: &'a Snapshot) -> Prepared<'a> {
        let wanted: HashSet<_> = volumes_of(pod, &snapshot.storage).collect();
        if wanted.is_empty() {
            return Ok(None);
        }
        let must_exist = |name: &&str| {
            snapshot
                .storage
                .drivers
                .named(name)
                .is_some_and(|driver| driver.spec.prevent_pod_scheduling_if_missing == Some(true))
        };
        let required: BTreeSet<_> = wanted.iter().map(|volume| volume.driver).filter(must_exist).collect();
        filter(move |node| {
            if let Some(driver) =
                required.iter().find(|driver| !is_installed(driver, node, &snapshot.storage))
            {
                return Err(Rejection::lasting(format!("{driver} CSI driver is not installed on the node")));
            }
            conflict(exceeds(&wanted, node, &snapshot.storage), "node(s) exceed max volume count")
        })
    }

    fn causes(&self) -> &'static [Cause] {
        &[Cause::Node, Cause::PodLeft, Cause::Storage]
    }

    fn may_help(&self, pod: &PodFacts, event: Event<'_>, _: &Snapshot) -> bool {
        let Event::PodLeft(other, _) = event else { return event.concerns_claims_of(pod) };
        !other.claims.is_empty()
    }
}

fn is_installed(driver: &str, node: &NodeInfo, storage: &Storage) -> bool {
    storage
        .csi_nodes
        .named(&node.name)
        .is_some_and(|node| node.spec.drivers.iter().any(|one| one.name == driver))
}

fn exceeds(wanted: &HashSet<Attached<'_>>, node: &NodeInfo, storage: &Storage) -> bool {
    let Some(csi_node) = storage.csi_nodes.named(&node.name) else { return false };
    let claims: usize = node.pods.iter().map(|pod| pod.claims.len()).sum();
    // Most nodes are so far from their limits that no volume needs to be looked up.
    let at_most = (claims + storage.attachments.group(&node.name).len() + wanted.len()) as i64;
    csi_node.spec.drivers.iter().any(|driver| {
        let limit = driver.allocatable.as_ref().and_then(|allocatable| allocatable.count);
        let Some(limit) = limit.filter(|limit| at_most > i64::from(*limit)) else { return false };
        let present: HashSet<_> =
            volumes_on(node, storage).filter(|volume| volume.driver == driver.name).collect();
        let added = wanted.difference(&present).filter(|volume| volume.driver == driver.name).count();
        added > 0 && (present.len() + added) as i64 > i64::from(limit)
    })
}

/// A volume whose pod is gone counts until it is detached.
fn volumes_on<'a>(node: &'a NodeInfo, storage: &'a Storage) -> impl Iterator<Item = Attached<'a>> {
    let attached = storage.attachments.group(&node.name).filter_map(|attachment| {
        handle_of(storage.volumes.named(attachment.spec.source.persistent_volume_name.as_ref()?)?)
    });
    node.pods.iter().flat_map(|pod| volumes_of(pod, storage)).chain(attached)
}

fn volumes_of<'a>(pod: &'a Footprint, storage: &'a Storage) -> impl Iterator<Item = Attached<'a>> {
    pod.claims.iter().filter_map(|used| {
        let claim = storage.claims.get(&used.key)?;
        match storage.volume_of(claim) {
            Some(volume) => handle_of(volume),
            None => Some(Attached {
                driver: &storage.class_of(claim)?.provisioner,
                id: VolumeId::Planned(&used.key),
            }),
        }
    })
}

fn handle_of(volume: &PersistentVolume) -> Option<Attached<'_>> {
    let csi = volume.spec.as_ref()?.csi.as_ref()?;
    Some(Attached { driver: &csi.driver, id: VolumeId::Handle(&csi.volume_handle) })
}
