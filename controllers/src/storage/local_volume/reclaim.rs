//! Deletes released volumes: asks the node, waits for its answer, deletes the object, and withdraws the request.

use std::collections::BTreeSet;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{annotation, has_finalizer, is_deleting, name_of, uid_of};
use balsa_controller_runtime::reconcile::questions::IfGone;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::action::Severity::Warning;
use balsa_controller_runtime::reconcile::world::{NODE, World};
use balsa_controller_runtime::target::Target;
use balsa_controller_runtime::volume::{reservation, volume_name};
use k8s_openapi::api::core::v1::{Node, PersistentVolume};
use serde_json::{Map, Value, json};

use super::FINALIZER;

/// Followed by the name of a volume.
const RECLAIM: &str = "reclaim.volumes.balsa.local/";
const REQUESTED: &str = "requested";
const DELETED: &str = "deleted";
const FAILED: &str = "VolumeFailedDelete";

pub fn plan(world: &World, name: &str, node: Option<&Node>) -> Vec<Action> {
    let volumes = world.volumes.by_index(NODE, name);
    let wanted =
        volumes.iter().filter(|volume| is_doomed(world, volume)).map(|volume| request_key(volume)).collect();
    let mut actions = Vec::from_iter(node.and_then(|node| set_requests(node, &wanted)));
    actions.extend(volumes.iter().filter_map(|volume| next_step(world, volume, name, node)));
    actions
}

fn next_step(world: &World, volume: &PersistentVolume, name: &str, node: Option<&Node>) -> Option<Action> {
    if !is_doomed(world, volume) {
        let may_be_released = reservation(volume).is_some_and(|(_, uid)| !uid.is_empty()) && deletes(volume);
        return let_go(volume).filter(|_| !may_be_released);
    }
    match node.map(|node| annotation(&node.metadata, &request_key(volume))) {
        Some(None | Some(REQUESTED)) => None,
        Some(Some(DELETED)) if is_deleting(&volume.metadata) => let_go(volume),
        Some(Some(DELETED)) => Some(Action::delete_exactly(volume)),
        Some(Some(failure)) => {
            Action::note_once(world, volume, Warning, FAILED, format!("node {name} {failure}"))
        }
        None if is_deleting(&volume.metadata) => {
            let target = Target::named::<Node>(ObjectKey::new("", name), "");
            Some(Action::ask(IfGone { target, then: vec![let_go(volume)?] }))
        }
        None => {
            let message =
                format!("node {name} is gone: bring it back, or delete this volume and leave its data");
            Action::note_once(world, volume, Warning, FAILED, message)
        }
    }
}

fn set_requests(node: &Node, wanted: &BTreeSet<String>) -> Option<Action> {
    let keys = node.metadata.annotations.iter().flatten().map(|(key, _)| key);
    let present: BTreeSet<String> = keys.filter(|key| key.starts_with(RECLAIM)).cloned().collect();
    let change = |key: &String| (key.clone(), json!(wanted.contains(key).then_some(REQUESTED)));
    let changes: Map<String, Value> = wanted.symmetric_difference(&present).map(change).collect();
    (!changes.is_empty()).then(|| Action::patch(node, json!({ "metadata": { "annotations": changes } })))
}

fn request_key(volume: &PersistentVolume) -> String {
    format!("{RECLAIM}{}", name_of(&volume.metadata))
}

fn deletes(volume: &PersistentVolume) -> bool {
    volume
        .spec
        .as_ref()
        .is_some_and(|spec| spec.persistent_volume_reclaim_policy.as_deref() == Some("Delete"))
}

/// The phase lags when an operator has taken the claimRef away or pointed it to another claim, to use the data again.
fn is_doomed(world: &World, volume: &PersistentVolume) -> bool {
    let is_released =
        volume.status.as_ref().is_some_and(|status| status.phase.as_deref() == Some("Released"));
    let Some((key, uid)) = reservation(volume).filter(|(_, uid)| !uid.is_empty()) else { return false };
    let claim = world.volume_claims.find(&key).filter(|claim| uid_of(&claim.metadata) == uid);
    let is_wanted = claim.is_some_and(|claim| ["", name_of(&volume.metadata)].contains(&volume_name(&claim)));
    is_released && deletes(volume) && !is_wanted
}

/// Removes the finalizer of a volume that is being deleted.
fn let_go(volume: &PersistentVolume) -> Option<Action> {
    let others: Vec<_> =
        volume.metadata.finalizers.iter().flatten().filter(|name| *name != FINALIZER).collect();
    (is_deleting(&volume.metadata) && has_finalizer(&volume.metadata, FINALIZER))
        .then(|| Action::patch(volume, json!({ "metadata": { "finalizers": others } })))
}
