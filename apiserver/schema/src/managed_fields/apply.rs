//! Server-side apply: a configuration becomes the manager's part of the object, no more and no less.
//!
//! Steps: check the configuration; merge it over the live object; take out what this manager applied before and no longer
//! does; find the fields of others that would change (409 unless forced); move ownership.

use serde_json::{Map, Value};

use super::compare::{compare_as_written, with_embedded};
use super::entries::{self, Entries, Entry, Id};
use super::extract::field_set;
use super::merge::merge;
use super::ownable::Ownable;
use super::ownership::{self, Conflicts};
use super::path::Step;
use super::prune::prune;
use super::set::Set;
use super::update::{keep_times_if_unchanged, record};
use super::{Manager, conflict, last_applied, validate, without_bookkeeping};
use crate::decode::{self, FieldValidation};
use crate::error::ApiError;
use crate::measure::aside_if_large;
use crate::{Gvk, Typed};

/// Who is recorded as the owner of an untracked object's fields when it is first applied.
const BEFORE_FIRST_APPLY: &str = "before-first-apply";

/// Decodes the body of an apply. Warnings tell of repeated members; unknown members are [`apply`]'s to refuse.
pub fn apply_body(body: &[u8], validation: FieldValidation) -> Result<(Value, Vec<String>), ApiError> {
    let (object, repeated) = decode::unchecked(body)
        .map_err(|error| ApiError::bad_request(format!("error decoding YAML: {error}")))?;
    if !object.is_object() {
        return Err(ApiError::bad_request("error decoding YAML: the patch is not an object"));
    }
    match validation {
        FieldValidation::Strict if !repeated.is_empty() => Err(ApiError::bad_request(format!(
            "error strict decoding YAML: error converting YAML to JSON: yaml: unmarshal errors:\n  {}",
            repeated.join("\n  ")
        ))),
        FieldValidation::Warn => Ok((object, repeated)),
        FieldValidation::Strict | FieldValidation::Ignore => Ok((object, Vec::new())),
    }
}

/// The object after the apply, in stored form, with its new managed fields. `live` is None if it does not exist.
/// An apply that changes nothing gives back the live object unchanged.
pub fn apply<'k>(
    kind: impl Into<Gvk<'k>>,
    live: Option<&Value>,
    applied: &Value,
    manager: &Manager,
    force: bool,
) -> Result<Value, ApiError> {
    aside_if_large([live, Some(applied)], || applied_object(kind.into(), live, applied, manager, force))
}

fn applied_object(
    kind: Gvk<'_>,
    live: Option<&Value>,
    applied: &Value,
    manager: &Manager,
    force: bool,
) -> Result<Value, ApiError> {
    let ty =
        kind.typed().ok_or_else(|| ApiError::unsupported_media_type(&["application/json-patch+json"]))?;
    check(kind, applied, ty)?;
    let stored = live;
    let (known, live) = known(kind, live, ty, manager)?;
    let mut run = Run { kind, ty, manager, known, live: &live, applied };
    let mut outcome = run.attempt(force);
    if manager.name == last_applied::KUBECTL
        && let Err(Failure::Conflicts(conflicts)) = outcome
    {
        outcome = run.retry_as_kubectl(conflicts);
    }
    let mut object = outcome.map_err(Failure::into_api_error)?;
    if manager.name == last_applied::KUBECTL {
        last_applied::refresh(&mut object, &live, applied);
    }
    if let Some(stored) = stored {
        keep_times_if_unchanged(&mut object, stored);
    }
    Ok(object)
}

fn check(kind: Gvk<'_>, applied: &Value, ty: Typed<'_>) -> Result<(), ApiError> {
    let said = |member| applied.get(member).and_then(Value::as_str).unwrap_or_default();
    let expected = kind.api_version();
    if said("apiVersion") != expected || said("kind") != kind.kind {
        let (version, kind) = (said("apiVersion"), said("kind"));
        let group = if version.contains('/') { "" } else { "/" };
        return Err(ApiError::bad_request(format!("invalid object type: {group}{version}, Kind={kind}")));
    }
    if entries::of(applied).is_some_and(|list| !list.is_null()) {
        return Err(ApiError::bad_request("metadata.managedFields must be nil"));
    }
    match validate::complaints(applied, ty) {
        None => Ok(()),
        Some(complaints) => {
            let metadata = |name: &str| applied.pointer(&format!("/metadata/{name}")).and_then(Value::as_str);
            let object = format!(
                "{}/{}; {expected}, Kind={}",
                metadata("namespace").unwrap_or_default(),
                metadata("name").unwrap_or_default(),
                kind.kind
            );
            let text = format!("failed to create typed patch object ({object}): {complaints}");
            Err(ApiError::new(500, "", text, None))
        }
    }
}

/// The managers so far, and the live object without its list, as Go would write it.
fn known(
    kind: Gvk<'_>,
    live: Option<&Value>,
    ty: Typed<'_>,
    manager: &Manager,
) -> Result<(Entries, Value), ApiError> {
    let Some(live) = live else { return Ok((Entries::new(), with_embedded(Value::Object(Map::new()), ty))) };
    let mut known = entries::decode(entries::of(live)).ok_or_else(|| {
        ApiError::new(500, "", "failed to decode managed fields: the list is malformed", None)
    })?;
    let mut bare = live.clone();
    entries::set(&mut bare, None);
    let bare = decode::normalized(kind, bare).map_err(|error| Failure::Decode(error).into_api_error())?;
    if known.is_empty() {
        let before = Manager {
            name: BEFORE_FIRST_APPLY.to_owned(),
            operation: "Update".to_owned(),
            api_version: manager.api_version.clone(),
            subresource: manager.subresource.clone(),
            time: manager.time.clone(),
        };
        record(&mut known, None, &bare, kind, ty, &before);
    }
    Ok((known, with_embedded(bare, ty)))
}

enum Failure {
    Conflicts(Conflicts),
    Merge(String),
    /// The merged object does not fit its type.
    Decode(String),
}

impl Failure {
    fn into_api_error(self) -> ApiError {
        match self {
            Failure::Conflicts(conflicts) => conflict::error(&conflicts),
            Failure::Merge(error) => ApiError::new(500, "", format!("failed to merge config: {error}"), None),
            Failure::Decode(error) => ApiError::new(
                500,
                "",
                format!("failed to convert new object to proper version: {error}"),
                None,
            ),
        }
    }
}

struct Run<'a> {
    kind: Gvk<'a>,
    ty: Typed<'a>,
    manager: &'a Manager,
    known: Entries,
    live: &'a Value,
    applied: &'a Value,
}

impl Run<'_> {
    fn attempt(&self, force: bool) -> Result<Value, Failure> {
        let ownable = Ownable::of(self.kind, self.ty, &self.manager.subresource);
        let (merged, mut entries) = self.merged(ownable)?;
        let writer = Id::of(self.manager);
        let change = compare_as_written(self.live, &merged, self.ty).within(ownable);
        let conflicts = ownership::conflicts(&entries, Some(&writer), &change);
        if !force && !conflicts.is_empty() {
            return Err(Failure::Conflicts(conflicts));
        }
        if let Some(entry) = entries.get_mut(&writer) {
            entry.set = without_bookkeeping(std::mem::take(&mut entry.set));
            if merged != *self.live {
                entry.time = self.manager.time();
            }
        }
        ownership::take_from_others(&mut entries, Some(&writer), &change);
        let mut object = decode::normalized(self.kind, merged).map_err(Failure::Decode)?;
        entries::set(&mut object, entries::encode(&entries));
        Ok(object)
    }

    /// The configuration over the live object, and the entries with this manager's new set. That set still holds the name, which
    /// keeps `metadata` from being pruned as a whole.
    fn merged(&self, ownable: Ownable) -> Result<(Value, Entries), Failure> {
        let writer = Id::of(self.manager);
        let merged = merge(self.live, self.applied, self.ty).map_err(Failure::Merge)?;
        let mut entries = self.known.clone();
        let (last, time) = entries.remove(&writer).map(|last| (last.set, last.time)).unwrap_or_default();
        let mut set = field_set(self.applied, self.ty);
        ownable.filter(&mut set);
        set.insert(&[Step::field("metadata"), Step::field("name")]);
        entries.insert(writer, Entry { api_version: self.manager.api_version.clone(), set, time });
        Ok((prune(merged, &entries, &last, self.ty), entries))
    }

    /// kubectl may take back what its own client-side apply set, if nobody has changed the value since.
    fn retry_as_kubectl(&mut self, conflicts: Conflicts) -> Result<Value, Failure> {
        let takeable = last_applied::takeable(self.live, &self.manager.api_version, self.ty);
        let left = conflicts.into_iter().map(|(id, set)| (id, left_over(&set, &takeable)));
        let left: Conflicts = left.filter(|(_, set)| !set.is_empty()).collect();
        if left.is_empty() { self.attempt(true) } else { Err(Failure::Conflicts(left)) }
    }
}

fn left_over(conflicts: &Set, takeable: &Set) -> Set {
    conflicts.difference(takeable)
}
