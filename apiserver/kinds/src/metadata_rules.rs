//! Validates labels, annotations, owner references and finalizers.

use balsa_machinery::names;
use balsa_schema::error::FieldError;
use serde_json::Value;

use crate::check::{Errors, not_negative, value_named};
use crate::limits::ANNOTATIONS_BYTES;
use crate::walk::{entries, items, text};

/// Finalizers without a prefix that are known by name.
const BARE_FINALIZERS: &[&str] = &["kubernetes", "foregroundDeletion", "orphan"];

/// All of the metadata but the names. With `needs_prefix`, a finalizer needs a domain unless it is a standard one.
pub(crate) fn validate_common_metadata(object: &Value, needs_prefix: bool, errors: &mut Errors) {
    not_negative(&object["metadata"], "metadata", "generation", errors);
    errors.extend(validate_labels_and_annotations(object));
    owners(object, errors);
    finalizers(object, needs_prefix, errors);
}

pub fn validate_labels_and_annotations(object: &Value) -> Errors {
    let mut errors = Vec::new();
    labels(object, "/metadata/labels", "metadata.labels", &mut errors);
    annotations(&object["metadata"]["annotations"], "metadata.annotations", &mut errors);
    errors
}

/// Keys and values of a label map; `path` is what the complaints name.
pub(crate) fn labels(object: &Value, pointer: &str, path: &str, errors: &mut Errors) {
    for (key, value) in entries(object, pointer) {
        value_named(key, path, names::qualified, errors);
        value_named(value.as_str().unwrap_or_default(), path, names::label_value, errors);
    }
}

pub(crate) fn annotations(map: &Value, path: &str, errors: &mut Errors) {
    let mut bytes = 0;
    for (key, value) in entries(map, "") {
        let lower = key.to_lowercase();
        errors.extend(
            names::qualified(&lower).into_iter().map(|why| FieldError::invalid(path, key.as_str(), why)),
        );
        bytes += key.len() + value.as_str().map_or(0, str::len);
    }
    if bytes > ANNOTATIONS_BYTES {
        errors.push(FieldError::too_long(path, ANNOTATIONS_BYTES));
    }
}

fn owners(object: &Value, errors: &mut Errors) {
    let (path, owners) = ("metadata.ownerReferences", items(object, "/metadata/ownerReferences"));
    for (index, owner) in owners.iter().enumerate() {
        let path = format!("{path}[{index}]");
        let version = text(owner, "/apiVersion");
        if version.ends_with('/') || version.matches('/').count() > 1 {
            errors.push(FieldError::invalid(
                format!("{path}.apiVersion"),
                version,
                "must be <group>/<version> or <version>",
            ));
        }
        for field in ["apiVersion", "kind", "name", "uid"]
            .into_iter()
            .filter(|field| owner[field].as_str().is_none_or(str::is_empty))
        {
            errors.push(FieldError::required(format!("{path}.{field}"), "must not be empty"));
        }
        if version == "v1" && owner["kind"] == "Event" {
            errors.push(FieldError::invalid(
                path,
                owner.clone(),
                "/v1, Kind=Event is disallowed from being an owner",
            ));
        }
    }
    let controllers = owners.iter().filter(|owner| owner["controller"] == true);
    let mut controllers =
        controllers.map(|owner| format!("{}/{}", text(owner, "/kind"), text(owner, "/name")));
    // Once is enough: the error quotes the whole list.
    if let (Some(first), Some(second)) = (controllers.next(), controllers.next()) {
        let detail = format!(
            "Only one reference can have Controller set to true. Found \"true\" in references for {first} and {second}"
        );
        errors.push(FieldError::invalid(path, owners.to_vec(), detail));
    }
}

fn finalizers(object: &Value, needs_prefix: bool, errors: &mut Errors) {
    let (path, all) = ("metadata.finalizers", items(object, "/metadata/finalizers"));
    for (index, name) in all.iter().filter_map(Value::as_str).enumerate() {
        value_named(name, path, names::qualified, errors);
        if needs_prefix {
            value_named(name, &format!("{path}[{index}]"), prefixed_finalizer, errors);
        }
    }
    if ["orphan", "foregroundDeletion"].iter().all(|name| all.iter().any(|finalizer| finalizer == name)) {
        errors.push(FieldError::invalid(
            path,
            all.to_vec(),
            "finalizer orphan and foregroundDeletion cannot be both set",
        ));
    }
}

/// Also used for `spec.finalizers` of namespaces.
pub(crate) fn prefixed_finalizer(name: &str) -> Vec<String> {
    let is_known = name.contains('/') || BARE_FINALIZERS.contains(&name);
    names::complain_if(!is_known, "name is neither a standard finalizer name nor is it fully qualified")
}
