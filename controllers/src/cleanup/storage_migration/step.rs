//! Takes one migration to its next state.

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use balsa_client::{Error, ResourceType};
use balsa_controller_runtime::object::{created_at, name_of, plus_seconds, revision_of};
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::ask::{Answer, Outside, Question};
use jiff::Timestamp;

use super::definition::Definition;
use super::rewrite::{Outcome, rewrite};
use super::{FAILED, Migration, NextAttempt, RUNNING, SUCCEEDED, has_result, is, qualified, resource_name};
use crate::condition;
use crate::limits::{MIGRATION_DISCOVERY_RETRY, MIGRATION_DISCOVERY_SECONDS};

pub struct NextStep(pub Arc<Migration>);

#[async_trait]
impl Question for NextStep {
    async fn ask(self: Box<Self>, outside: &dyn Outside, world: &World, now: Timestamp) -> Answer {
        let migration = &*self.0;
        if has_result(migration) {
            return close(outside, migration, now).await;
        }
        let name = resource_name(migration);
        let Some(ty) = find_resource(outside, &name).await? else { return Ok(wait_or_fail(migration, now)) };
        if !["list", "patch", "update"].iter().all(|verb| ty.supports(verb)) {
            return Ok(fail(
                migration,
                &format!("{name} cannot be listed and updated: name a stored resource"),
                now,
            ));
        }
        if !is(migration, RUNNING) {
            return start(outside, migration, &ty, now).await;
        }
        Ok(match rewrite(outside, world, migration, &ty).await? {
            Outcome::Done => {
                vec![report(migration, [SUCCEEDED, "True", "StorageVersionMigrationSucceeded", ""], now)]
            }
            Outcome::Refused(problem) => {
                fail(migration, &format!("{problem}; mend that, and create a new migration"), now)
            }
            Outcome::Cancelled => Vec::new(),
        })
    }
}

async fn find_resource(outside: &dyn Outside, name: &str) -> Result<Option<ResourceType>, Error> {
    Ok(outside.discovery().await?.types.into_iter().find(|ty| qualified(&ty.resource, &ty.group) == name))
}

fn wait_or_fail(migration: &Migration, now: Timestamp) -> Vec<Action> {
    if now < plus_seconds(created_at(&migration.metadata), MIGRATION_DISCOVERY_SECONDS) {
        let after = MIGRATION_DISCOVERY_RETRY;
        return vec![Action::remember(migration, NextAttempt(now + after)), Action::LookAgain { after }];
    }
    fail(
        migration,
        "resource does not exist in discovery: name its plural and group as `kubectl api-resources` does",
        now,
    )
}

/// Records the newest resourceVersion. The definition is read first, so every later write uses its storage version.
async fn start(outside: &dyn Outside, migration: &Migration, ty: &ResourceType, now: Timestamp) -> Answer {
    let definition = Definition::read(outside, &resource_name(migration)).await?;
    let newest =
        outside.objects(ty, "").await?.iter().map(|object| revision_of(&object.metadata)).fold(1, u64::max);
    let mut migration = migration.clone();
    migration.status.get_or_insert_default().resource_version.get_or_insert(newest.to_string());
    let mark = definition.map(|definition| definition.start(&migration, now));
    let running =
        report(&migration, [RUNNING, "True", "MigrationRunning", "objects are being rewritten"], now);
    Ok(mark.into_iter().chain([running]).collect())
}

async fn close(outside: &dyn Outside, migration: &Migration, now: Timestamp) -> Answer {
    let definition = Definition::read(outside, &resource_name(migration)).await?;
    let mark = definition.and_then(|definition| definition.close(migration, now));
    Ok(mark
        .into_iter()
        .chain([report(migration, [RUNNING, "False", "MigrationCompleted", ""], now)])
        .collect())
}

fn fail(migration: &Migration, message: &str, now: Timestamp) -> Vec<Action> {
    vec![report(migration, [FAILED, "True", "StorageVersionMigrationFailed", message], now)]
}

fn report(migration: &Migration, words: [&str; 4], now: Timestamp) -> Action {
    let mut migration = migration.clone();
    let new = condition::new(&migration.metadata, words, now);
    condition::set(&mut migration.status.get_or_insert_default().conditions, new);
    Action::update_status(migration)
}

impl fmt::Display for NextStep {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "advance the migration {}", name_of(&self.0.metadata))
    }
}
