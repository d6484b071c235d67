//! One request per kind of write. Each returns what the World must show afterwards, if anything.

use balsa_client::{Error, ObjectKey, ObjectRef, Patch};
use k8s_openapi::api::core::v1::Namespace;
use serde_json::Value;

use super::awaited::{Awaited, leaving, revision_of_kind, revision_of_object};
use super::{ActError, Actor};
use crate::object::controller_of;
use crate::reconcile::world::action::{Announce, Note, Severity, guarded};
use crate::target::{Deletion, Target, address, delete_options, resource_type};
use crate::writable::{Writable, Written};

type Wrote = Result<Option<Awaited>, ActError>;

impl Actor {
    pub(super) async fn create(&self, object: &dyn Writable, announce: Option<&Announce>) -> Wrote {
        let result = object.create(&self.client).await;
        self.announce(announce, result.as_ref().map(|written| &written.key));
        if let Some(owner) = controller_of(object.metadata()) {
            let failure =
                result.as_ref().err().filter(|error| !error.is_already_exists()).map(ToString::to_string);
            self.world.findings.set_create_failure(&owner.uid, failure);
        }
        match result {
            // The namespace controller is about to delete the owner, too.
            Err(error) if error.is_namespace_terminating() => Ok(None),
            result => written(object, "create", result),
        }
    }

    pub(super) async fn update(&self, object: &dyn Writable, announce: Option<&Announce>) -> Wrote {
        let result = object.update(&self.client).await;
        self.announce(announce, result.as_ref().map(|written| &written.key));
        written(object, "update", result)
    }

    pub(super) async fn update_status(&self, object: &dyn Writable) -> Wrote {
        written(object, "update", object.update_status(&self.client).await)
    }

    pub(super) async fn replace(&self, target: &Target, subresource: &str, body: &Value) -> Wrote {
        let result = self.client.update_subresource(&address(target, subresource), body).await;
        let object: Value =
            result.map_err(|error| ActError::new(format!("update {target}/{subresource}"), error))?;
        Ok(Some(revision_of_kind(&target.kind, revision_in(&object))))
    }

    /// An object that is gone already counts as deleted.
    pub(super) async fn delete(
        &self,
        target: &Target,
        options: &Deletion,
        announce: Option<&Announce>,
    ) -> Wrote {
        let (ty, key) = (resource_type(&target.kind), &target.key);
        let request = delete_options(target, options);
        let result = match self.client.delete_untyped(&ty, &key.namespace, &key.name, &request).await {
            Err(error) if error.is_not_found() => Ok(()),
            result => result,
        };
        self.announce(announce, result.as_ref().map(|()| key));
        result.map_err(|error| ActError::new(format!("delete {target}"), error))?;
        Ok(Some(leaving(target)))
    }

    pub(super) async fn patch(&self, target: &Target, subresource: &'static str, patch: Value) -> Wrote {
        let request = Patch::Merge(guarded(patch, target));
        let (ty, key) = (resource_type(&target.kind), &target.key);
        let object = ObjectRef::new(&key.namespace, &key.name).subresource(subresource);
        match self.client.patch_untyped(&ty, &object, &request).await {
            Ok(object) => Ok(Some(revision_of_kind(&target.kind, revision_in(&object)))),
            Err(error) if error.is_not_found() => Ok(Some(leaving(target))),
            Err(error) => Err(ActError::new(format!("patch {target}"), error)),
        }
    }

    pub(super) async fn finalize(&self, namespace: &Namespace) -> Wrote {
        let target = Target::of(namespace);
        match self.client.update_subresource::<_, Value>(&address(&target, "finalize"), namespace).await {
            Ok(_) => Ok(Some(leaving(&target))),
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => Err(ActError::new(format!("finalize {}", target.key), error)),
        }
    }

    fn announce(&self, announce: Option<&Announce>, result: Result<&ObjectKey, &Error>) {
        let Some(announce) = announce else { return };
        let (severity, reason, message) = match result {
            Ok(key) => {
                let (reason, words) = &announce.success;
                (Severity::Normal, reason, told(words, &key.name))
            }
            Err(error) => {
                let (reason, words) = &announce.failure;
                (Severity::Warning, reason, told(words, &error.to_string()))
            }
        };
        let regarding = announce.regarding.clone();
        self.recorder.record(Note { regarding, severity, reason: (*reason).to_owned(), message });
    }
}

fn told(words: &str, what: &str) -> String {
    if words.contains("{}") { words.replace("{}", what) } else { format!("{words}{what}") }
}

fn revision_in(object: &Value) -> u64 {
    object["metadata"]["resourceVersion"].as_str().and_then(|text| text.parse().ok()).unwrap_or(0)
}

fn written(object: &dyn Writable, verb: &str, result: Result<Written, Error>) -> Wrote {
    let written = result.map_err(|error| ActError::new(format!("{verb} {}", object.describe()), error))?;
    Ok(Some(revision_of_object(object, written.revision)))
}
