//! persistentvolume-attach-detach: one VolumeAttachment for each CSI volume that the pods of a node use.
//!
//! ```text
//! used ──► attachment created ──driver: attached──► in the node's volumesAttached, so the kubelet mounts it
//! unused ──not in volumesInUse, or forced──► out of volumesAttached ──► attachment deleted
//! ```
//! Keys are nodes. Source: the Kubernetes CSI design, "Attaching and Detaching"; KEP-2268.

mod csi;
mod plan;

use balsa_client::ObjectKey;
use balsa_controller_runtime::node::is_ready;
use balsa_controller_runtime::object::name_of;
use balsa_controller_runtime::pod::{names_of_claims, node_name};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::{CLAIM, Change, Delta, VOLUME, World};
use balsa_controller_runtime::volume::reservation;
use k8s_openapi::api::core::v1::Node;

/// With one worker, a plan sees every attachment that earlier plans made, so an exclusive volume gets only one.
pub const CONTROLLER: Controller = Controller {
    name: "persistentvolume-attach-detach-controller",
    workers: 1,
    keys: &keys,
    plan: &plan::plan,
};

fn keys(world: &World, change: &Change) -> Vec<ObjectKey> {
    let nodes = match change {
        Change::Node(delta) if !is_heartbeat(delta) => vec![name_of(&delta.latest().metadata).to_owned()],
        Change::Pod(delta) if !names_of_claims(delta.latest()).is_empty() => {
            delta.states().map(|pod| node_name(pod).to_owned()).collect()
        }
        Change::PersistentVolumeClaim(delta) => nodes_of_claim(world, &delta.key()),
        Change::PersistentVolume(delta) => nodes_of_volume(world, name_of(&delta.latest().metadata)),
        Change::VolumeAttachment(delta) => {
            super::metrics::observe_attachment(delta);
            let spec = &delta.latest().spec;
            let waiting =
                spec.source.persistent_volume_name.iter().flat_map(|name| nodes_of_volume(world, name));
            waiting.chain([spec.node_name.clone()]).collect()
        }
        Change::CSIDriver(_) => {
            world.nodes.list().iter().filter_map(|node| node.metadata.name.clone()).collect()
        }
        _ => Vec::new(),
    };
    nodes.into_iter().filter(|node| !node.is_empty()).map(|node| ObjectKey::new("", node)).collect()
}

/// Whether the change leaves everything that a plan reads as it was.
fn is_heartbeat(delta: &Delta<Node>) -> bool {
    let (Some(old), Some(new)) = (&delta.old, &delta.new) else { return false };
    let [before, after] = [old, new].map(|node| {
        let volumes = node.status.as_ref().map(|status| (&status.volumes_in_use, &status.volumes_attached));
        (&node.metadata.uid, &node.metadata.annotations, &node.spec, volumes, is_ready(node))
    });
    before == after
}

fn nodes_of_claim(world: &World, claim: &ObjectKey) -> Vec<String> {
    world.pods.by_index(CLAIM, &claim.to_string()).iter().map(|pod| node_name(pod).to_owned()).collect()
}

fn nodes_of_volume(world: &World, name: &str) -> Vec<String> {
    let claim = world.volumes.get("", name).and_then(|volume| Some(reservation(&volume)?.0));
    let mut nodes = claim.map(|claim| nodes_of_claim(world, &claim)).unwrap_or_default();
    nodes.extend(
        world.attachments.by_index(VOLUME, name).iter().map(|attachment| attachment.spec.node_name.clone()),
    );
    nodes
}
