//! storage-version-migrator: makes the server store every object of a resource anew, in today's version and with today's
//! encryption key (KEP-4192).
//!
//! ```text
//! new ──start──► Running ──rewrite──► Running and (Succeeded or Failed) ──close──► Succeeded or Failed
//! ```
//! The status names the step, so a new leader continues it. Keys are resources: their migrations run one at a time, oldest first.

mod definition;
mod rewrite;
mod step;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::{created_at, time_until};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::{Change, World};
use jiff::Timestamp;
use k8s_openapi::api::storagemigration::v1beta1::StorageVersionMigration as Migration;

use crate::condition;

pub const CONTROLLER: Controller =
    Controller { name: "storage-version-migrator-controller", workers: 2, keys: &keys, plan: &plan };

const RUNNING: &str = "Running";
const SUCCEEDED: &str = "Succeeded";
const FAILED: &str = "Failed";

/// When discovery is asked again for a resource that it did not list.
struct NextAttempt(Timestamp);

fn keys(_: &World, change: &Change) -> Vec<ObjectKey> {
    let Change::StorageVersionMigration(delta) = change else { return Vec::new() };
    vec![ObjectKey::new("", resource_name(delta.latest()))]
}

fn plan(world: &World, key: &ObjectKey, now: Timestamp) -> Vec<Action> {
    let mut open = world.migrations.list();
    open.retain(|one| resource_name(one) == key.name && (is(one, RUNNING) || !has_result(one)));
    let Some(migration) = open.into_iter().min_by_key(|one| (!is(one, RUNNING), created_at(&one.metadata)))
    else {
        return Vec::new();
    };
    match world.memory.recall::<NextAttempt>(&*migration).and_then(|next| time_until(next.0, now)) {
        Some(after) => vec![Action::LookAgain { after }],
        None => vec![Action::ask(step::NextStep(migration))],
    }
}

/// `secrets`, or `widgets.example.com`, which is also the name of its definition.
fn resource_name(migration: &Migration) -> String {
    migration
        .spec
        .as_ref()
        .map(|spec| qualified(&spec.resource.resource, &spec.resource.group))
        .unwrap_or_default()
}

fn qualified(resource: &str, group: &str) -> String {
    if group.is_empty() { resource.to_owned() } else { format!("{resource}.{group}") }
}

fn is(migration: &Migration, type_: &str) -> bool {
    let found = migration.status.as_ref().and_then(|status| condition::find(&status.conditions, type_));
    found.is_some_and(|condition| condition.status == "True")
}

fn has_result(migration: &Migration) -> bool {
    is(migration, SUCCEEDED) || is(migration, FAILED)
}
