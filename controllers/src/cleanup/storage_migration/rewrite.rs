//! Sends an empty patch to each object that has not been written since the migration started. The server then stores it anew.

use std::sync::Arc;

use balsa_client::{Error, ObjectKey, PartialObject, ResourceType};
use balsa_controller_runtime::object::{key_of, revision_of, uid_of};
use balsa_controller_runtime::reconcile::world::ask::Outside;
use balsa_controller_runtime::reconcile::world::{Progress, World};
use futures::future::join_all;
use serde_json::json;

use super::Migration;
use crate::limits::{MIGRATION_REFUSAL_CHARACTERS, MIGRATION_WRITES_IN_FLIGHT};

pub enum Outcome {
    Done,
    /// The server rejects an object, and would do so again.
    Refused(String),
    /// The migration was deleted.
    Cancelled,
}

/// A retry continues after this key. An object that needed no rewrite keeps its resourceVersion, so it shows no progress.
struct DoneUpTo(ObjectKey);

pub async fn rewrite(
    outside: &dyn Outside,
    world: &World,
    migration: &Migration,
    ty: &ResourceType,
) -> Result<Outcome, Error> {
    let (key, uid) = (key_of(&migration.metadata), uid_of(&migration.metadata));
    let objects = remaining(world, migration, outside.objects(ty, "").await?);
    for batch in objects.chunks(MIGRATION_WRITES_IN_FLIGHT) {
        if world.migrations.is_leaving(&key, uid) {
            world.memory.forget(uid);
            return Ok(Outcome::Cancelled);
        }
        let results = join_all(batch.iter().map(|object| touch(outside, ty, object))).await;
        for (object, result) in batch.iter().zip(results) {
            let key = key_of(&object.metadata);
            match result {
                Ok(()) => world.memory.keep(uid.to_owned(), Arc::new(DoneUpTo(key))),
                Err(error) if matches!(error.code(), Some(400 | 403 | 405 | 413 | 415 | 422)) => {
                    let problem = format!("cannot rewrite {key}: {error}");
                    return Ok(Outcome::Refused(
                        problem.chars().take(MIGRATION_REFUSAL_CHARACTERS).collect(),
                    ));
                }
                Err(error) => return Err(error),
            }
        }
    }
    Ok(Outcome::Done)
}

fn remaining(world: &World, migration: &Migration, mut objects: Vec<PartialObject>) -> Vec<PartialObject> {
    let newest = migration.status.as_ref().and_then(|status| status.resource_version.as_ref()?.parse().ok());
    objects.retain(|object| revision_of(&object.metadata) <= newest.unwrap_or(u64::MAX));
    if let Some(done) = world.memory.recall::<DoneUpTo>(migration) {
        objects.retain(|object| key_of(&object.metadata) > done.0);
    }
    objects.sort_by_cached_key(|object| key_of(&object.metadata));
    objects
}

/// An object that was changed or deleted since the list needs no rewrite.
async fn touch(outside: &dyn Outside, ty: &ResourceType, object: &PartialObject) -> Result<(), Error> {
    let patch = json!({ "metadata": { "resourceVersion": object.metadata.resource_version } });
    match outside.merge_patch(ty, &key_of(&object.metadata), patch).await {
        Err(error) if error.is_conflict() || (error.is_not_found() && !error.is_unknown_resource()) => Ok(()),
        result => result,
    }
}
