//! Plans the attachments of one node. Maps are keyed by the volume's name in the node's status.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use balsa_client::ObjectKey;
use balsa_controller_runtime::node::{is_out_of_service, is_ready};
use balsa_controller_runtime::object::{
    annotation, is_deleting, name_of, namespace_of, plus_seconds, time_until,
};
use balsa_controller_runtime::pod::{is_terminated, names_of_claims};
use balsa_controller_runtime::reconcile::questions::IfGone;
use balsa_controller_runtime::reconcile::world::action::{Action, Severity};
use balsa_controller_runtime::reconcile::world::{NODE, VOLUME, World};
use balsa_controller_runtime::target::Target;
use balsa_controller_runtime::volume::reservation;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{AttachedVolume, Node, Pod};
use k8s_openapi::api::storage::v1::VolumeAttachment;
use serde_json::json;

use super::csi::{CsiVolume, attachment_of};
use crate::storage::bound_volume;

const MANAGED: &str = "volumes.kubernetes.io/controller-managed-attach-detach";
/// A failed node has this long to unmount a volume that no pod uses (stock: the same).
const UNMOUNT_SECONDS: i64 = 360;

/// Since when each volume is unused but still mounted.
#[derive(Default, PartialEq)]
struct Unused(BTreeMap<String, Timestamp>);

type Attachments = BTreeMap<String, Arc<VolumeAttachment>>;

pub fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let wanted = wanted(world, &key.name);
    let ours = ours(world, &key.name);
    let mut leaving = ours.clone();
    leaving.retain(|name, attachment| !wanted.contains_key(name) && !is_deleting(&attachment.metadata));
    leaving.retain(|_, attachment| !serves_unknown_claim(world, attachment));
    let detach = |leaving: &Attachments| {
        leaving.values().map(|attachment| Action::delete(&**attachment)).collect::<Vec<_>>()
    };
    let node = match world.nodes.find(key) {
        Some(node) if annotation(&node.metadata, MANAGED).is_some() => node,
        None if !leaving.is_empty() => {
            return vec![Action::ask(IfGone {
                target: Target::named::<Node>(key.clone(), ""),
                then: detach(&leaving),
            })];
        }
        _ => return Vec::new(),
    };
    let mut actions = spare_mounted(world, &node, &mut leaving, now);
    // This write fails if the kubelet has marked a volume as in use meanwhile, and then nothing is detached.
    actions.extend(report(world, &node, &ours, &leaving));
    let attaches = wanted.values().filter_map(|(volume, pod)| attach(world, &key.name, volume, pod));
    actions.push(Action::apart(detach(&leaving).into_iter().chain(attaches).map(|action| vec![action])));
    actions
}

fn wanted(world: &World, node: &str) -> BTreeMap<String, (CsiVolume, Arc<Pod>)> {
    let mut wanted = BTreeMap::new();
    for pod in world.pods.by_index(NODE, node).iter().filter(|pod| !is_terminated(pod)) {
        let claims = names_of_claims(pod)
            .into_iter()
            .filter_map(|name| world.volume_claims.get(namespace_of(&pod.metadata), &name));
        for volume in claims.filter_map(|claim| CsiVolume::of(&*bound_volume(world, &claim)?)) {
            if world
                .csi_drivers
                .get("", &volume.driver)
                .is_none_or(|driver| driver.spec.attach_required != Some(false))
            {
                wanted.insert(volume.unique_name(), (volume, pod.clone()));
            }
        }
    }
    wanted
}

/// Whether a pod of the node names the volume's claim, which the cache lacks. That proves no end of the use: the watch may
/// lag, or the claim was removed by force under the running pod.
fn serves_unknown_claim(world: &World, attachment: &VolumeAttachment) -> bool {
    let volume =
        attachment.spec.source.persistent_volume_name.as_ref().and_then(|name| world.volumes.get("", name));
    let Some((claim, _)) = volume.as_deref().and_then(reservation) else { return false };
    let names_it = |pod: &Arc<Pod>| {
        !is_terminated(pod)
            && namespace_of(&pod.metadata) == claim.namespace
            && names_of_claims(pod).contains(&claim.name)
    };
    world.volume_claims.find(&claim).is_none()
        && world.pods.by_index(NODE, &attachment.spec.node_name).iter().any(names_it)
}

/// The attachments that have the name which this controller would give them. Others are never touched.
fn ours(world: &World, node: &str) -> Attachments {
    let own = |attachment: Arc<VolumeAttachment>| {
        let volume = world.volumes.get("", attachment.spec.source.persistent_volume_name.as_ref()?)?;
        let volume = CsiVolume::of(&volume)?;
        (volume.attachment(node).metadata.name == attachment.metadata.name)
            .then(|| (volume.unique_name(), attachment))
    };
    world.attachments.by_index(NODE, node).into_iter().filter_map(own).collect()
}

/// Takes out of `leaving` what the node may still write to.
fn spare_mounted(world: &World, node: &Node, leaving: &mut Attachments, now: Timestamp) -> Vec<Action> {
    let before = world.memory.recall::<Unused>(node).unwrap_or_default();
    let mounted = node.status.iter().flat_map(|status| status.volumes_in_use.iter().flatten());
    let mounted = mounted.filter(|name| leaving.contains_key(*name) && !is_out_of_service(node));
    let unused =
        Unused(mounted.map(|name| (name.clone(), before.0.get(name).copied().unwrap_or(now))).collect());
    let mut actions = Vec::new();
    for (name, since) in &unused.0 {
        let left = time_until(plus_seconds(*since, UNMOUNT_SECONDS), now);
        if left.is_some() || is_ready(node) || !world.settings.forces_detach {
            leaving.remove(name);
        }
        actions.extend(left.map(|after| Action::LookAgain { after }));
    }
    actions.extend((unused != *before).then(|| Action::remember(node, unused)));
    actions
}

fn report(world: &World, node: &Node, ours: &Attachments, leaving: &Attachments) -> Option<Action> {
    let before = node.status.as_ref().and_then(|status| status.volumes_attached.clone()).unwrap_or_default();
    let listed: BTreeSet<_> = before.iter().map(|volume| &volume.name).collect();
    let new = ours.keys().filter(|name| !listed.contains(name));
    let mut after = before.clone();
    after.extend(new.map(|name| AttachedVolume { name: name.clone(), device_path: String::new() }));
    let is_attached = |key: ObjectKey| {
        let attachment = world.attachments.find(&key).filter(|attachment| !is_deleting(&attachment.metadata));
        attachment.is_some_and(|attachment| attachment.status.as_ref().is_some_and(|status| status.attached))
    };
    after.retain(|volume| {
        !leaving.contains_key(&volume.name)
            && attachment_of(&volume.name, name_of(&node.metadata)).is_none_or(is_attached)
    });
    (after != before).then(|| {
        let patch = json!({ "status": { "volumesAttached": after } });
        Action::Patch { target: Target::exactly(node), subresource: "status", patch }
    })
}

fn attach(world: &World, node: &str, volume: &CsiVolume, pod: &Pod) -> Option<Action> {
    let attachment = volume.attachment(node);
    let name = &volume.name;
    let problem = if let Some(present) = world.attachments.get("", name_of(&attachment.metadata)) {
        let error = present.status.as_ref()?.attach_error.as_ref()?.message.as_ref()?;
        format!("AttachVolume.Attach failed for volume \"{name}\" : {error}")
    } else if volume.is_exclusive
        && world.attachments.by_index(VOLUME, name).iter().any(|other| other.spec.node_name != node)
    {
        format!("Multi-Attach error for volume \"{name}\": it must first be detached from another node")
    } else {
        return Some(Action::create(attachment));
    };
    Action::note_once(world, pod, Severity::Warning, "FailedAttachVolume", problem)
}
