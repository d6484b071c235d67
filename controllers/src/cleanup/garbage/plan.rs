//! Plans one object of the owner graph.

use std::collections::BTreeSet;
use std::time::Duration;

use balsa_client::ObjectKey;
use balsa_controller_runtime::reconcile::questions::OwnerExists;
use balsa_controller_runtime::reconcile::world::action::{Action, Note, Severity};
use balsa_controller_runtime::reconcile::world::graph::{FOREGROUND_FINALIZER, ORPHAN_FINALIZER, Vertex};
use balsa_controller_runtime::reconcile::world::{OwnerFinding, World};
use balsa_controller_runtime::target::{Deletion, OwnerId};
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use serde_json::{Value, json};

/// How long an owner that only a live look-up has shown counts as present: its kind may not be watched.
const PRESENCE_BELIEVED: SignedDuration = SignedDuration::from_secs(30);

const INVALID_NAMESPACE: &str = "OwnerRefInvalidNamespace";

pub fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let Some(vertex) = world.graph.vertex(&key.name) else { return Vec::new() };
    if vertex.orphaning {
        return orphan_dependents(world, &vertex);
    }
    if vertex.foreground {
        return end_foreground(world, &vertex);
    }
    if vertex.deleting || vertex.owners.is_empty() {
        return Vec::new();
    }
    match judge(world, &vertex, now) {
        Ok(owners) => collect(world, &vertex, &owners),
        Err(look_ups) => look_ups,
    }
}

enum Owner<'a> {
    Solid(&'a OwnerReference),
    /// Being deleted in the foreground: it waits for this object.
    Waiting,
    Absent(&'a OwnerReference),
    /// Of a namespaced kind, while this object has no namespace.
    OutOfReach(&'a OwnerReference),
}

/// What each owner is, or the look-ups that would tell.
fn judge<'a>(world: &World, vertex: &'a Vertex, now: Timestamp) -> Result<Vec<Owner<'a>>, Vec<Action>> {
    let mut owners = Vec::new();
    let mut look_ups = Vec::new();
    for reference in &vertex.owners {
        if let Some(owner) = world.graph.vertex(&reference.uid)
            && owner.is_named_by(reference, vertex)
        {
            owners.push(if owner.foreground { Owner::Waiting } else { Owner::Solid(reference) });
            continue;
        }
        let id = id_of(vertex, reference);
        match world.findings.owner(&id) {
            Some(OwnerFinding::Absent) => owners.push(Owner::Absent(reference)),
            Some(OwnerFinding::OutOfReach) => owners.push(Owner::OutOfReach(reference)),
            Some(OwnerFinding::Present { at }) if now.duration_since(at) < PRESENCE_BELIEVED => {
                owners.push(Owner::Solid(reference));
            }
            Some(OwnerFinding::Present { .. }) | None => look_ups.push(Action::ask(OwnerExists(id))),
        }
    }
    if look_ups.is_empty() { Ok(owners) } else { Err(look_ups) }
}

fn id_of(vertex: &Vertex, owner: &OwnerReference) -> OwnerId {
    OwnerId {
        api_version: owner.api_version.clone(),
        kind: owner.kind.clone(),
        key: ObjectKey::new(&vertex.key.namespace, &owner.name),
        uid: owner.uid.clone(),
    }
}

fn collect(world: &World, vertex: &Vertex, owners: &[Owner<'_>]) -> Vec<Action> {
    let out_of_reach = owners.iter().find_map(|owner| match owner {
        Owner::OutOfReach(reference) => Some(*reference),
        Owner::Solid(_) | Owner::Waiting | Owner::Absent(_) => None,
    });
    if let Some(reference) = out_of_reach {
        // Whether such an owner is gone cannot be known, so the object is never collected.
        let is_told = world.findings.was_noted(&vertex.uid, INVALID_NAMESPACE);
        return if is_told { Vec::new() } else { vec![invalid_namespace(vertex, reference)] };
    }
    let solid: Vec<&OwnerReference> = owners
        .iter()
        .filter_map(|owner| match owner {
            Owner::Solid(reference) => Some(*reference),
            Owner::Waiting | Owner::Absent(_) | Owner::OutOfReach(_) => None,
        })
        .collect();
    if solid.len() == owners.len() {
        return recheck(world, vertex);
    }
    let mut actions = strangers(world, vertex, owners);
    if !solid.is_empty() {
        actions.push(patch(vertex, json!({ "metadata": { "ownerReferences": solid } })));
        return actions;
    }
    let waited_for = owners.iter().any(|owner| matches!(owner, Owner::Waiting));
    let options = Deletion { grace_seconds: None, propagation: Some(propagation(world, vertex, waited_for)) };
    actions.push(Action::Delete { target: vertex.target(), options, announce: None });
    actions
}

/// Tells of absent owners whose uid lives in another namespace: the user meant that one.
fn strangers(world: &World, vertex: &Vertex, owners: &[Owner<'_>]) -> Vec<Action> {
    let absent = owners.iter().filter_map(|owner| match owner {
        Owner::Absent(reference) => Some(*reference),
        Owner::Solid(_) | Owner::Waiting | Owner::OutOfReach(_) => None,
    });
    let is_elsewhere = |reference: &&OwnerReference| {
        let owner = world.graph.vertex(&reference.uid);
        owner.is_some_and(|owner| owner.kind.namespaced && owner.key.namespace != vertex.key.namespace)
    };
    absent.filter(is_elsewhere).map(|reference| invalid_namespace(vertex, reference)).collect()
}

fn invalid_namespace(vertex: &Vertex, owner: &OwnerReference) -> Action {
    let namespace = &vertex.key.namespace;
    let OwnerReference { api_version, kind, name, uid, .. } = owner;
    let message = format!(
        "ownerRef [{api_version}/{kind}, namespace: {namespace}, name: {name}, uid: {uid}] does not exist in namespace \
         {namespace:?}"
    );
    let regarding = ObjectReference {
        api_version: Some(vertex.kind.api_version()),
        kind: Some(vertex.kind.kind.clone()),
        namespace: Some(namespace.clone()).filter(|namespace| !namespace.is_empty()),
        name: Some(vertex.key.name.clone()),
        uid: Some(vertex.uid.clone()),
        ..ObjectReference::default()
    };
    Action::Note(Note {
        regarding,
        severity: Severity::Warning,
        reason: INVALID_NAMESPACE.to_owned(),
        message,
    })
}

/// An owner that only a look-up has shown is asked for again: no watch will tell of its end.
fn recheck(world: &World, vertex: &Vertex) -> Vec<Action> {
    let is_seen = |reference: &OwnerReference| {
        world.graph.vertex(&reference.uid).is_some_and(|owner| owner.is_named_by(reference, vertex))
    };
    let after = Duration::from_secs(PRESENCE_BELIEVED.as_secs().unsigned_abs());
    if vertex.owners.iter().all(is_seen) { Vec::new() } else { vec![Action::LookAgain { after }] }
}

/// The way its own finalizers ask for; in the foreground when an owner waits and has dependents below this one.
fn propagation(world: &World, vertex: &Vertex, waited_for: bool) -> &'static str {
    let has = |name: &str| vertex.finalizers.iter().any(|finalizer| finalizer == name);
    if has(ORPHAN_FINALIZER) {
        "Orphan"
    } else if has(FOREGROUND_FINALIZER) || (waited_for && !world.graph.dependents(&vertex.uid).is_empty()) {
        "Foreground"
    } else {
        "Background"
    }
}

/// Lets the object go when nothing blocks it any more.
fn end_foreground(world: &World, vertex: &Vertex) -> Vec<Action> {
    if blocking_dependents(world, &vertex.uid).is_empty() {
        return vec![remove_finalizer(vertex, FOREGROUND_FINALIZER)];
    }
    break_circle(world, vertex)
}

fn blocking_dependents(world: &World, uid: &str) -> Vec<std::sync::Arc<Vertex>> {
    let blocks =
        |dependent: &Vertex| dependent.owners.iter().any(|owner| owner.uid == uid && is_blocking(owner));
    let mut dependents = world.graph.dependents(uid);
    dependents.retain(|dependent| blocks(dependent));
    dependents
}

fn is_blocking(owner: &OwnerReference) -> bool {
    owner.block_owner_deletion == Some(true)
}

/// Objects that own each other in a circle would wait for each other for ever. An object stops blocking those of its owners that
/// it waits for itself.
fn break_circle(world: &World, vertex: &Vertex) -> Vec<Action> {
    let is_waiting = |owner: &OwnerReference| {
        is_blocking(owner) && world.graph.vertex(&owner.uid).is_some_and(|owner| owner.foreground)
    };
    if !vertex.owners.iter().any(is_waiting) {
        return Vec::new();
    }
    let awaited = awaited_by(world, vertex);
    let mut owners = vertex.owners.clone();
    for owner in owners.iter_mut().filter(|owner| awaited.contains(&owner.uid)) {
        owner.block_owner_deletion = Some(false);
    }
    if owners == vertex.owners {
        return Vec::new();
    }
    vec![patch(vertex, json!({ "metadata": { "ownerReferences": owners } }))]
}

/// The uids of all that is deleted in the foreground and must go before `vertex` can, at any distance.
fn awaited_by(world: &World, vertex: &Vertex) -> BTreeSet<String> {
    let mut awaited = BTreeSet::new();
    let mut open = vec![vertex.uid.clone()];
    while let Some(uid) = open.pop() {
        for dependent in blocking_dependents(world, &uid) {
            if dependent.foreground && awaited.insert(dependent.uid.clone()) {
                open.push(dependent.uid.clone());
            }
        }
    }
    awaited
}

fn orphan_dependents(world: &World, vertex: &Vertex) -> Vec<Action> {
    let dependents = world.graph.dependents(&vertex.uid);
    // If the owner went while a dependent still names it, that dependent would be collected.
    let disowned = Action::apart(dependents.iter().map(|dependent| vec![disown(dependent, &vertex.uid)]));
    vec![disowned, remove_finalizer(vertex, ORPHAN_FINALIZER)]
}

fn disown(dependent: &Vertex, owner: &str) -> Action {
    let kept: Vec<_> = dependent.owners.iter().filter(|reference| reference.uid != owner).collect();
    patch(dependent, json!({ "metadata": { "ownerReferences": kept } }))
}

fn remove_finalizer(vertex: &Vertex, name: &str) -> Action {
    let kept: Vec<_> = vertex.finalizers.iter().filter(|finalizer| *finalizer != name).collect();
    patch(vertex, json!({ "metadata": { "finalizers": kept } }))
}

fn patch(vertex: &Vertex, patch: Value) -> Action {
    Action::Patch { target: vertex.target(), subresource: "", patch }
}
