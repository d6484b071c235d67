//! Claims: which objects belong to a controller by its selector.
//!
//! Adopts what matches and belongs to nobody, releases what it controls and no longer matches. An object with another controller
//! is left alone: two controllers with the same selector never fight. Source: ControllerRefManager's contract.

use std::sync::Arc;

use balsa_client::{ObjectKey, Resource};
use balsa_controller_runtime::object::{
    controller_of, controller_reference, has_finalizer, is_deleting, key_of, namespace_of, uid_of,
};
use balsa_controller_runtime::reconcile::questions::StillAlive;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::{Delta, OWNER, Table, orphans_of, owned_by};
use balsa_controller_runtime::target::Target;
use balsa_machinery::labels::matches;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use serde_json::json;

pub struct Claim<K> {
    /// What the owner controls, or will after `actions`.
    pub owned: Vec<Arc<K>>,
    pub actions: Vec<Action>,
}

pub fn claim<O: Resource, K: Resource>(owner: &O, selector: &LabelSelector, table: &Table<K>) -> Claim<K> {
    claim_if(owner, selector, table, None, |_| true)
}

/// The same where more than the selector decides. What is adopted gets `finalizer`, what is released loses it.
pub fn claim_if<O: Resource, K: Resource>(
    owner: &O,
    selector: &LabelSelector,
    table: &Table<K>,
    finalizer: Option<&str>,
    fits: impl Fn(&K) -> bool,
) -> Claim<K> {
    let meta = owner.metadata();
    let belongs = |object: &K| matches(selector, object.metadata().labels.as_ref()) && fits(object);
    let mut claim = Claim { owned: Vec::new(), actions: Vec::new() };
    for object in table.by_index(OWNER, &owned_by(namespace_of(meta), uid_of(meta))) {
        if belongs(&object) || is_deleting(meta) {
            claim.owned.push(object);
        } else if !is_deleting(object.metadata()) {
            claim.actions.push(release(owner, &*object, finalizer));
        }
    }
    if is_deleting(meta) || table.count(OWNER, &orphans_of(namespace_of(meta))) == 0 {
        return claim;
    }
    // The table may still show an owner that was deleted, and the garbage collector would delete what that adopts.
    let mut confirmation = Some(|| Action::ask(StillAlive(Target::of(owner))));
    for object in table.selected(namespace_of(meta), selector) {
        if controller_of(object.metadata()).is_none() && !is_deleting(object.metadata()) && fits(&object) {
            claim.actions.extend(confirmation.take().map(|ask| ask()));
            claim.actions.push(adopt(owner, &*object, finalizer));
            claim.owned.push(object);
        }
    }
    claim
}

fn adopt<O: Resource, K: Resource>(owner: &O, object: &K, finalizer: Option<&str>) -> Action {
    let meta = object.metadata();
    let mut owners = meta.owner_references.clone().unwrap_or_default();
    owners.push(controller_reference(owner));
    let mut patch = json!({ "metadata": { "ownerReferences": owners } });
    if let Some(finalizer) = finalizer.filter(|finalizer| !has_finalizer(meta, finalizer)) {
        let mut finalizers = meta.finalizers.clone().unwrap_or_default();
        finalizers.push(finalizer.to_owned());
        patch["metadata"]["finalizers"] = json!(finalizers);
    }
    Action::patch(object, patch)
}

fn release<O: Resource, K: Resource>(owner: &O, object: &K, finalizer: Option<&str>) -> Action {
    let (uid, meta) = (uid_of(owner.metadata()), object.metadata());
    let mut owners = meta.owner_references.clone().unwrap_or_default();
    owners.retain(|reference| reference.uid != uid);
    let mut patch = json!({ "metadata": { "ownerReferences": owners } });
    if let Some(finalizer) = finalizer.filter(|finalizer| has_finalizer(meta, finalizer)) {
        let finalizers = meta.finalizers.iter().flatten();
        let others: Vec<_> = finalizers.filter(|other| *other != finalizer).collect();
        patch["metadata"]["finalizers"] = json!(others);
    }
    Action::patch(object, patch)
}

/// The owners that a change concerns: those that control the object or did, and those that would adopt it as an orphan.
pub fn claimants<O: Resource, K: Resource>(
    owners: &Table<O>,
    delta: &Delta<K>,
    adopts: impl Fn(&O, &K) -> bool,
) -> Vec<ObjectKey> {
    let mut keys = delta.controllers::<O>();
    if let Some(orphan) = delta.new.as_deref().filter(|object| controller_of(object.metadata()).is_none()) {
        let owners = owners.in_namespace(namespace_of(orphan.metadata()));
        keys.extend(
            owners.iter().filter(|owner| adopts(owner, orphan)).map(|owner| key_of(owner.metadata())),
        );
    }
    keys
}
