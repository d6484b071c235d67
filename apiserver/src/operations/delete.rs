//! Delete: at once where nothing holds the object; otherwise it is marked, and goes when the last holder lets go.
//!
//! What holds: a grace period (pods on a node), finalizers, a propagation policy (which is a finalizer that the
//! garbage collector removes), and a namespace's `spec.finalizers`.

use std::collections::BTreeSet;
use std::sync::Arc;

use balsa_kinds::meta;
use balsa_schema::error::{ApiError, FieldError, GroupKind};
use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use crate::admission::{self, Operation, Options};
use crate::cache::{ApiObject, encode};
use crate::pipeline::base::BaseState;
use crate::pipeline::{Api, Target, Writer};
use crate::storage::{Claims, Guard, StoreError};
use crate::{conversion, limits};

pub use crate::request::{DeleteOptions, Preconditions};

const FOREGROUND: &str = "foregroundDeletion";
const ORPHAN: &str = "orphan";

pub struct Deleted {
    /// The last state.
    pub object: Arc<ApiObject>,
    /// False: only marked; it goes later.
    pub gone: bool,
}

pub async fn delete(
    api: &Api,
    target: &Target,
    writer: &Writer,
    options: &DeleteOptions,
) -> Result<Deleted, ApiError> {
    options.check()?;
    let deleted = run(api, target, writer, options, Admission::Pending).await?;
    // Admission reads namespaces from the cache, and the client's next create must find this one terminating.
    if target.kind.is("", "namespaces")
        && let Err(error) = api.cache.of(&target.kind).wait_for(deleted.object.revision).await
    {
        tracing::warn!(namespace = target.name, "the cache has not seen the deletion yet: {error}");
    }
    Ok(deleted)
}

/// Whether admission has yet to see a deletion.
#[derive(Clone, Copy)]
pub(super) enum Admission {
    Pending,
    /// The request was admitted as an eviction.
    Done,
}

/// `options` have been checked.
pub(super) async fn run(
    api: &Api,
    target: &Target,
    writer: &Writer,
    options: &DeleteOptions,
    admission: Admission,
) -> Result<Deleted, ApiError> {
    let mut base = BaseState::guess(api, target).await?;
    let warnings = writer.warnings.checkpoint();
    for _ in 0..limits::CONFLICT_ATTEMPTS {
        warnings.restore();
        let from = base.object.clone();
        let old = conversion::in_version(&api.cache, &target.kind, from.clone()).await?.value();
        let admitted = match admission {
            Admission::Pending => admit(api, target, writer, options, &old).await,
            Admission::Done => Ok(()),
        };
        match admitted.and_then(|()| options.preconditions.check(target, &from)) {
            Ok(()) => {}
            Err(_) if base.was_outdated(api, target).await? => continue,
            Err(error) => return Err(error),
        }
        match step(api, target, writer, options, &from).await {
            Ok(deleted)
                if deleted.object.revision == from.revision && base.was_outdated(api, target).await? => {}
            Ok(deleted) => {
                let object = conversion::in_version(&api.cache, &target.kind, deleted.object).await?;
                return Ok(Deleted { object, ..deleted });
            }
            Err(StoreError::Conflict { current: Some(current) }) => base = BaseState::found(target, current)?,
            Err(error) => return Err(error.into_api(&target.group_resource(), &target.name)),
        }
    }
    Err(ApiError::modified(&target.group_resource(), &target.name))
}

/// One attempt on one base: remove, mark, or leave as it is.
async fn step(
    api: &Api,
    target: &Target,
    writer: &Writer,
    options: &DeleteOptions,
    base: &Arc<ApiObject>,
) -> Result<Deleted, StoreError> {
    let old = base.value();
    let marked = marked(target, options, &old, Timestamp::now());
    let key = api.store.key(target.kind.prefix().unwrap_or_default(), &target.namespace, &target.name);
    let guard = Guard { key: &key, revision: base.revision };
    if meta::nothing_left_to_wait_for(&marked) {
        let revision = if writer.dry_run {
            base.revision
        } else {
            api.store.delete(&guard, &api.allocator.release(target.kind.stored(), &old)).await?
        };
        // kube-apiserver marks a pod even if it removes it at once, and its answer shows that.
        let is_marked = old["metadata"]["deletionGracePeriodSeconds"] == 0;
        let object = if target.kind.is("", "pods") && !is_marked {
            ApiObject::with_value(target.kind.stored(), &marked, encode::stored(&marked), revision)
                .map_err(|error| StoreError::Other(error.to_string()))?
        } else {
            base.deleted_at(revision)
        };
        return Ok(Deleted { object: Arc::new(object), gone: true });
    }
    let bytes = encode::stored(&marked);
    if base.is_stored_as(&bytes) {
        return Ok(Deleted { object: base.clone(), gone: false });
    }
    let revision = if writer.dry_run {
        base.revision
    } else {
        api.store
            .update(&guard, bytes.clone(), target.kind.traits.ttl_seconds.is_some(), &Claims::default())
            .await?
    };
    let object = ApiObject::with_value(target.kind.stored(), &marked, bytes, revision)
        .map_err(|error| StoreError::Other(error.to_string()))?;
    Ok(Deleted { object: Arc::new(object), gone: false })
}

/// The object with its deletion time, grace and finalizers settled.
fn marked(target: &Target, options: &DeleteOptions, old: &Value, now: Timestamp) -> Value {
    let mut new = old.clone();
    let hub = target.kind.stored();
    let grace_seconds = (hub.hooks.grace_seconds)(old, options.grace_period_seconds).max(0);
    let current = old["metadata"]["deletionGracePeriodSeconds"].as_i64();
    let is_deleting = meta::is_deleting(old);
    let is_definition = hub.is("apiextensions.k8s.io", "customresourcedefinitions");
    let keeps_grace = current.is_some_and(|current| current > 0 && current <= grace_seconds);
    // The policy is ignored by the first delete of a definition, and by a later one of an object that waits for something else.
    let ignores_policy = if is_deleting { keeps_grace || meta::namespace_holds(old) } else { is_definition };
    if !ignores_policy {
        settle_finalizers(target, options, &mut new);
    }
    // A second delete can shorten the grace, never lengthen it.
    if is_deleting && current.is_none_or(|current| current <= grace_seconds) {
        return new;
    }
    let requested = deletion_requested(old, current).unwrap_or(now);
    let at = requested.checked_add(SignedDuration::from_secs(grace_seconds)).unwrap_or(now);
    // A shortened period that is over already ends now. It does not become zero, which would remove a pod that still runs.
    let (at, grace_seconds) = if at < now { (now, grace_seconds.min(1)) } else { (at, grace_seconds) };
    let metadata = meta::metadata_mut(&mut new);
    metadata.insert("deletionTimestamp".into(), meta::format_time(at).into());
    if !is_definition && !hub.is("", "namespaces") {
        metadata.insert("deletionGracePeriodSeconds".into(), grace_seconds.into());
        let generation = metadata.get("generation").and_then(Value::as_i64);
        if let Some(generation) = generation.filter(|number| *number > 0 && !is_deleting) {
            metadata.insert("generation".into(), generation.saturating_add(1).into());
        }
    }
    if hub.is("", "namespaces") {
        new["status"]["phase"] = json!("Terminating");
    }
    if is_definition && !is_deleting {
        balsa_kinds::custom::termination::mark_terminating(&mut new, now);
    }
    new
}

/// When the first delete came in.
fn deletion_requested(old: &Value, grace_seconds: Option<i64>) -> Option<Timestamp> {
    let at: Timestamp = meta::text(old, "deletionTimestamp").parse().ok()?;
    at.checked_sub(SignedDuration::from_secs(grace_seconds.unwrap_or(0))).ok()
}

/// The propagation policy becomes a finalizer, which the garbage collector serves and removes.
fn settle_finalizers(target: &Target, options: &DeleteOptions, object: &mut Value) {
    let had: Vec<String> = object["metadata"]["finalizers"]
        .as_array()
        .map(|list| list.iter().filter_map(|item| item.as_str().map(str::to_owned)).collect())
        .unwrap_or_default();
    let (foreground, orphan) = match options.policy() {
        // The garbage collector does not watch Events, and would never remove its finalizer from one.
        _ if target.kind.stored().is("", "events") => (false, false),
        Some("Foreground") => (true, false),
        // kube-apiserver reads this deprecated option differently for namespaces.
        _ if options.orphan_dependents == Some(false) && meta::namespace_holds(object) => (true, false),
        Some("Orphan") => (false, true),
        Some(_) => (false, false),
        None if had.iter().any(|name| name == FOREGROUND) => (true, false),
        None => (false, target.kind.traits.orphans_by_default || had.iter().any(|name| name == ORPHAN)),
    };
    let mut finalizers: Vec<String> =
        had.iter().filter(|name| *name != FOREGROUND && *name != ORPHAN).cloned().collect();
    finalizers.extend(foreground.then(|| FOREGROUND.to_owned()));
    finalizers.extend(orphan.then(|| ORPHAN.to_owned()));
    if finalizers.iter().collect::<BTreeSet<_>>() == had.iter().collect::<BTreeSet<_>>() {
        return;
    }
    let metadata = meta::metadata_mut(object);
    if finalizers.is_empty() {
        metadata.remove("finalizers");
    } else {
        metadata.insert("finalizers".into(), json!(finalizers));
    }
}

async fn admit(
    api: &Api,
    target: &Target,
    writer: &Writer,
    options: &DeleteOptions,
    old: &Value,
) -> Result<(), ApiError> {
    let mut context = api.admission_context(Operation::Delete, target, writer);
    if !writer.is_own {
        context.options = Options::Delete(options);
    }
    admission::admit(&context, &mut old.clone(), Some(old)).await?;
    api.let_change(&context, None, Some(old)).await?;
    api.judge(&context, None, Some(old)).await
}

impl DeleteOptions {
    pub fn parse(body: &[u8]) -> Result<DeleteOptions, ApiError> {
        if body.is_empty() {
            return Ok(DeleteOptions::default());
        }
        serde_json::from_slice(body)
            .map_err(|error| ApiError::bad_request(format!("unable to decode delete options: {error}")))
    }

    /// The policy asked for, in either spelling.
    pub fn policy(&self) -> Option<&str> {
        match (&self.propagation_policy, self.orphan_dependents) {
            (Some(policy), _) => Some(policy),
            (None, Some(true)) => Some("Orphan"),
            (None, Some(false)) => Some("Background"),
            (None, None) => None,
        }
    }

    pub(crate) fn check(&self) -> Result<(), ApiError> {
        let mut errors = Vec::new();
        if let Some(policy) = &self.propagation_policy {
            if self.orphan_dependents.is_some() {
                errors.push(FieldError::invalid(
                    "propagationPolicy",
                    policy.clone(),
                    "orphanDependents and deletionPropagation cannot be both set",
                ));
            }
            const POLICIES: &[&str] = &["Foreground", "Background", "Orphan"];
            if !POLICIES.contains(&policy.as_str()) {
                errors.push(FieldError::not_supported("propagationPolicy", policy.clone(), POLICIES));
            }
        }
        if self.dry_run.iter().any(|word| word != "All") {
            errors.push(FieldError::not_supported("dryRun", json!(self.dry_run), &["All"]));
        }
        if errors.is_empty() {
            return Ok(());
        }
        Err(ApiError::invalid(&GroupKind::new("meta.k8s.io", "DeleteOptions"), "", errors))
    }
}

impl Preconditions {
    fn check(&self, target: &Target, base: &ApiObject) -> Result<(), ApiError> {
        if let Some(uid) = self.uid.as_deref().filter(|uid| *uid != base.uid) {
            return Err(target.conflict(&format!(
                "Precondition failed: UID in precondition: {uid}, UID in object meta: {}",
                base.uid
            )));
        }
        let present = base.revision.to_string();
        if let Some(version) = self.resource_version.as_deref().filter(|version| *version != present) {
            return Err(target.conflict(&format!(
                "Precondition failed: ResourceVersion in precondition: {version}, ResourceVersion in object meta: {present}"
            )));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use balsa_kinds::kinds;

    #[test]
    fn a_shortened_grace_period_does_not_end_in_the_past() {
        let kind = kinds::lookup("", "v1", "pods").expect("a kind").clone();
        let target = Target { kind, namespace: "n".into(), name: "p".into(), subresource: String::new() };
        let pod = json!({
            "metadata": { "deletionTimestamp": "2026-01-01T00:10:00Z", "deletionGracePeriodSeconds": 600 },
            "spec": { "nodeName": "a" },
        });
        let now = "2026-01-01T00:01:00Z".parse().expect("a time");
        for (asked, end, left) in [(120, "00:02", 120), (30, "00:01", 1), (0, "00:01", 0)] {
            let options = DeleteOptions { grace_period_seconds: Some(asked), ..DeleteOptions::default() };
            let expected = json!({ "deletionTimestamp": format!("2026-01-01T{end}:00Z"), "deletionGracePeriodSeconds": left });
            assert_eq!(marked(&target, &options, &pod, now)["metadata"], expected);
        }
    }
}
