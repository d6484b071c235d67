//! Reports a migration in the status of a CustomResourceDefinition.
//!
//! Old versions leave `storedVersions` only if the migration succeeded and the definition did not change while it ran.

use balsa_client::{Error, ObjectKey};
use balsa_controller_runtime::object::name_of;
use balsa_controller_runtime::reconcile::world::action::Action;
use balsa_controller_runtime::reconcile::world::ask::Outside;
use balsa_controller_runtime::target::{Target, address};
use jiff::Timestamp;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use serde_json::{Value, json};

use super::{Migration, SUCCEEDED, is};
use crate::condition;

const MIGRATING: &str = "StorageMigrating";

pub struct Definition(CustomResourceDefinition);

impl Definition {
    /// `None` for a resource that is not custom.
    pub async fn read(outside: &dyn Outside, name: &str) -> Result<Option<Self>, Error> {
        let target = Target::named::<CustomResourceDefinition>(ObjectKey::new("", name), "");
        let found = outside.find(&address(&target, "")).await?;
        let decoded = found.map(|found| serde_json::from_value(found).map(Self)).transpose();
        decoded
            .map_err(|error| Error::Decode { what: "CustomResourceDefinition", message: error.to_string() })
    }

    pub fn start(&self, migration: &Migration, now: Timestamp) -> Action {
        let message = format!("the migration {} is rewriting the objects", name_of(&migration.metadata));
        self.patch(json!({}), [MIGRATING, "True", "MigrationRunning", &message], now)
    }

    /// `None` if the definition shows no running migration.
    pub fn close(&self, migration: &Migration, now: Timestamp) -> Option<Action> {
        let conditions = self.0.status.as_ref()?.conditions.as_ref()?;
        let started = conditions.iter().find(|one| one.type_ == MIGRATING && one.status == "True")?;
        let storage = self.0.spec.versions.iter().find(|version| version.storage)?;
        let (status, reason, message) = if !is(migration, SUCCEEDED) {
            (json!({}), "MigrationFailed", "the status of the StorageVersionMigration has the cause")
        } else if started.observed_generation == self.0.metadata.generation {
            (
                json!({ "storedVersions": [storage.name] }),
                "MigrationSucceeded",
                "all objects are in the storage version",
            )
        } else {
            (
                json!({}),
                "MigrationSucceeded",
                "storedVersions stays, because the definition changed meanwhile: migrate again",
            )
        };
        Some(self.patch(status, [MIGRATING, "False", reason, message], now))
    }

    fn patch(&self, mut status: Value, words: [&str; 4], now: Timestamp) -> Action {
        let old = self.0.status.iter().flat_map(|status| status.conditions.iter().flatten());
        let others = old.filter(|one| one.type_ != MIGRATING).map(|one| json!(one));
        status["conditions"] = others.chain([json!(condition::new(&self.0.metadata, words, now))]).collect();
        Action::Patch {
            target: Target::exactly(&self.0),
            subresource: "status",
            patch: json!({ "status": status }),
        }
    }
}
