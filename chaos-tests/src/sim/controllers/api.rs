//! A thin model of the API server's verbs, around its real defaults and validation. Each write is one guarded transaction.

use std::time::Duration;

use balsa_kinds::kinds::{self, Kind};
use balsa_kinds::meta::{format_time, keep_system_fields};
use balsa_machinery::json::{items, text};
use balsa_schema::error::{ApiError, FieldError, GroupKind, GroupResource};
use balsa_schema::{canonicalize, patch};
use serde_json::{Value, json};

use super::cluster::{Cluster, now};
use super::history::{name, uid};
use super::sabotage::Sabotage;

pub type Answer = Result<Value, ApiError>;

/// One client's access to one kind.
pub struct Api<'a> {
    cluster: &'a mut Cluster,
    author: &'a str,
    kind: &'static Kind,
}

pub fn kind_named(kind: &str) -> &'static Kind {
    kinds::all().iter().find(|known| known.kind == kind).expect("a built-in kind")
}

impl Cluster {
    pub fn api<'a>(&'a mut self, author: &'a str, kind: &str) -> Api<'a> {
        Api { cluster: self, author, kind: kind_named(kind) }
    }
}

impl Api<'_> {
    pub fn get(&self, name: &str) -> Answer {
        let found = self.cluster.objects.get(&format!("{}/{name}", self.kind.kind));
        found.cloned().ok_or_else(|| ApiError::not_found(&self.resource(), name))
    }

    pub fn create(&mut self, mut object: Value) -> Answer {
        let number = self.cluster.revision() + 1;
        let renames = self.cluster.sabotage.is_some_and(|bug| bug.renames(&self.kind.kind))
            && self.get(name(&object)).is_ok();
        (object["kind"], object["apiVersion"]) = (json!(self.kind.kind), json!(self.kind.api_version()));
        let meta = &mut object["metadata"];
        if meta["name"].is_null() || renames {
            meta["name"] = json!(format!("{}{}x{number}", text(meta, "/name"), text(meta, "/generateName")));
        }
        if self.kind.namespaced && meta["namespace"].is_null() {
            meta["namespace"] = json!("default");
        }
        (meta["uid"], meta["creationTimestamp"]) =
            (json!(format!("uid-{number}")), json!(format_time(now())));
        self.kind.default(&mut object);
        self.kind.prepare_create(&mut object);
        self.kind.finish_create(&mut object);
        self.kind.default(&mut object);
        self.accept(&object, self.kind.validate(&object))?;
        canonicalize(self.kind, &mut object);
        self.commit(&object).map_err(|_| ApiError::already_exists(&self.resource(), name(&object)))
    }

    pub fn update(&mut self, subresource: &str, mut new: Value) -> Answer {
        let old = self.get(name(&new))?;
        if uid(&new) != uid(&old) {
            return Err(ApiError::modified(&self.resource(), name(&old)));
        }
        if new["metadata"]["resourceVersion"] != old["metadata"]["resourceVersion"] {
            // It is the store's guard that refuses a stale write.
            return self.commit(&new);
        }
        keep_system_fields(&mut new, &old);
        self.kind.default(&mut new);
        let errors = if subresource == "status" {
            self.kind.prepare_status(&mut new, &old);
            self.kind.validate_status(&new, &old, &mut Vec::new())
        } else {
            self.kind.prepare_update(&mut new, &old);
            self.kind.validate_update(&new, &old, &mut Vec::new())
        };
        self.accept(&new, errors)?;
        canonicalize(self.kind, &mut new);
        let is_dropped = self.cluster.sabotage == Some(Sabotage::StatusLost) && self.kind.kind == "Job";
        if new == old || is_dropped { Ok(old) } else { self.commit(&new) }
    }

    pub fn patch(&mut self, name: &str, subresource: &str, patch: &[u8]) -> Answer {
        let patched = patch::merge(self.kind, &self.get(name)?, patch)?;
        self.update(subresource, patched)
    }

    /// `options` are `DeleteOptions`.
    pub fn delete(&mut self, name: &str, options: &Value) -> Answer {
        let old = self.get(name)?;
        if options["preconditions"].get("uid").is_some_and(|wanted| wanted != uid(&old)) {
            return Err(ApiError::modified(&self.resource(), name));
        }
        let mut new = old.clone();
        let meta = &mut new["metadata"];
        if let Some(revision) = options["preconditions"].get("resourceVersion") {
            meta["resourceVersion"] = revision.clone();
        }
        let policies = [("Foreground", "foregroundDeletion"), ("Orphan", "orphan")];
        if let Some((_, finalizer)) =
            policies.iter().find(|(policy, _)| options["propagationPolicy"] == *policy)
        {
            let others =
                items(meta, "/finalizers").iter().filter(|one| policies.iter().all(|(_, name)| *one != name));
            meta["finalizers"] = others.cloned().chain([json!(finalizer)]).collect();
        }
        let grace = (self.kind.hooks.grace_seconds)(&old, options["gracePeriodSeconds"].as_i64());
        if meta["deletionGracePeriodSeconds"].as_i64().is_none_or(|before| grace < before) {
            meta["deletionTimestamp"] = json!(format_time(now() + Duration::from_secs(grace.unsigned_abs())));
            meta["deletionGracePeriodSeconds"] = json!(grace);
        }
        if new == old { Ok(old) } else { self.commit(&new) }
    }

    fn accept(&mut self, object: &Value, errors: Vec<FieldError>) -> Result<(), ApiError> {
        if errors.is_empty() {
            return Ok(());
        }
        let error =
            ApiError::invalid(&GroupKind::new(&self.kind.group, &self.kind.kind), name(object), errors);
        let incident = format!("{} after revision {}: {error}", self.author, self.cluster.revision());
        self.cluster.history.incidents.push(incident);
        Err(error)
    }

    fn commit(&mut self, object: &Value) -> Answer {
        let write = self.cluster.commit(self.author, object);
        write
            .map(|write| write.object.clone())
            .ok_or_else(|| ApiError::modified(&self.resource(), name(object)))
    }

    fn resource(&self) -> GroupResource {
        GroupResource::new(&self.kind.group, &self.kind.plural)
    }
}
