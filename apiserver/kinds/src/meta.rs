//! Reads and writes the metadata of a JSON object.

use std::collections::HashSet;

use balsa_schema::error::{ApiError, FieldError};
use jiff::Timestamp;
use serde_json::{Map, Value};

use crate::check::immutable;
use crate::warnings::Warnings;

/// `metadata` of an API object, created if missing.
pub fn metadata_mut(object: &mut Value) -> &mut Map<String, Value> {
    let members = object.as_object_mut().expect("an API object is a JSON object");
    let metadata = members.entry("metadata").or_insert_with(|| Value::Object(Map::new()));
    if !metadata.is_object() {
        *metadata = Value::Object(Map::new());
    }
    metadata.as_object_mut().expect("made an object above")
}

/// A string member of `metadata`; empty if missing.
pub fn text<'v>(object: &'v Value, member: &str) -> &'v str {
    object["metadata"][member].as_str().unwrap_or_default()
}

pub fn has_finalizers(object: &Value) -> bool {
    object["metadata"]["finalizers"].as_array().is_some_and(|list| !list.is_empty())
}

pub fn is_deleting(object: &Value) -> bool {
    object["metadata"].get("deletionTimestamp").is_some_and(Value::is_string)
}

/// RFC 3339 in whole seconds, as every Kubernetes time.
pub fn format_time(time: Timestamp) -> String {
    time.strftime("%Y-%m-%dT%H:%M:%SZ").to_string()
}

/// `metadata.resourceVersion` as a number; None if unset or `"0"`… which asks for nothing in particular.
pub fn resource_version(object: &Value) -> Result<Option<u64>, ApiError> {
    match text(object, "resourceVersion") {
        "" | "0" => Ok(None),
        text => match text.parse() {
            Ok(version) => Ok(Some(version)),
            Err(_) => Err(ApiError::bad_request(format!(
                "resourceVersion: Invalid value: \"{text}\": strconv.ParseUint: parsing \"{text}\": invalid syntax"
            ))),
        },
    }
}

/// Keeps what only the server may set as it was.
pub fn keep_system_fields(new: &mut Value, old: &Value) {
    const SYSTEM: &[&str] =
        &["uid", "creationTimestamp", "deletionTimestamp", "deletionGracePeriodSeconds", "name"];
    let metadata = metadata_mut(new);
    metadata.remove("selfLink");
    for member in SYSTEM {
        match old["metadata"].get(*member) {
            Some(value) => drop(metadata.insert((*member).to_owned(), value.clone())),
            None => drop(metadata.remove(*member)),
        }
    }
    if let Some(namespace) = old["metadata"].get("namespace") {
        metadata.insert("namespace".into(), namespace.clone());
    }
}

/// As [`keep_system_fields`], but an attempt to begin a deletion or to change its grace period stays for [`deletion_errors`].
pub fn complete_system_fields(new: &mut Value, old: &Value) {
    let metadata = metadata_mut(new);
    let time = metadata.remove_entry("deletionTimestamp").filter(|_| !is_deleting(old));
    let grace = metadata.remove_entry("deletionGracePeriodSeconds");
    keep_system_fields(new, old);
    metadata_mut(new).extend(time.into_iter().chain(grace));
}

/// Only a delete request may begin a deletion or change its grace period.
pub fn deletion_errors(new: &Value, old: &Value) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for pointer in ["/metadata/deletionTimestamp", "/metadata/deletionGracePeriodSeconds"] {
        immutable(new, old, pointer, &mut errors);
    }
    errors
}

/// Removes owner references that repeat an earlier one exactly, and warns the client.
pub fn drop_repeated_owners(object: &mut Value, warnings: &Warnings) {
    let owners = metadata_mut(object).get_mut("ownerReferences").and_then(Value::as_array_mut);
    let Some(owners) = owners.filter(|owners| owners.len() > 1) else { return };
    let (mut seen, mut repeated) = (HashSet::new(), Vec::new());
    owners.retain(|owner| {
        let is_first = seen.insert(owner.clone());
        if !is_first {
            repeated.push(owner["uid"].as_str().unwrap_or_default().to_owned());
        }
        is_first
    });
    if !repeated.is_empty() {
        let uids = repeated.join(", ");
        warnings.add(&format!(
            ".metadata.ownerReferences contains duplicate entries, which are dropped; UID(s): {uids}"
        ));
    }
}

/// Marked for deletion, with no finalizer of any sort and no grace left.
pub fn nothing_left_to_wait_for(object: &Value) -> bool {
    let graceful = object["metadata"]["deletionGracePeriodSeconds"].as_i64().unwrap_or(0) > 0;
    is_deleting(object) && !graceful && !has_finalizers(object) && !namespace_holds(object)
}

/// Namespaces also wait for `spec.finalizers`.
pub fn namespace_holds(object: &Value) -> bool {
    object["kind"] == "Namespace"
        && object["apiVersion"] == "v1"
        && object["spec"]["finalizers"].as_array().is_some_and(|list| !list.is_empty())
}
