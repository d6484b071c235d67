//! Type and metadata of an object, and of the resources embedded in it: typed, whatever the schema says.

use balsa_machinery::names;
use balsa_schema::decode;
use balsa_schema::error::FieldError;
use serde_json::{Value, json};

use super::path::keyed;
use super::place::Place;
use crate::check::{named, one_of, ratchet};
use crate::limits;
use crate::metadata_rules::validate_common_metadata;
use crate::walk::{items, join, text};

/// Upstream's bounds for an entry of `managedFields`.
const MANAGER_BYTES: usize = 128;
const SUBRESOURCE_BYTES: usize = 256;

/// Gives the metadata of the object its typed form; gives back the paths of unknown fields.
pub(super) fn root_metadata(object: &mut Value) -> Result<Vec<String>, String> {
    match object.get_mut("metadata") {
        Some(metadata) => typed_metadata(metadata, "metadata"),
        None => Ok(Vec::new()),
    }
}

fn typed_metadata(metadata: &mut Value, path: &str) -> Result<Vec<String>, String> {
    let (typed, unknown) = decode::metadata(metadata)?;
    *metadata = typed;
    Ok(unknown.iter().map(|name| format!("{path}.{name}")).collect())
}

/// The same for embedded resources, which also must name a type. `path` is where the value stands.
pub(super) fn coerce(place: Place<'_>, value: &mut Value, path: &str) -> Result<Vec<String>, FieldError> {
    let mut unknown = Vec::new();
    let mut found = None;
    each_mut(place, value, path, &mut |resource, path| {
        if found.is_some() {
            return;
        }
        for word in ["apiVersion", "kind"] {
            if let Some(value) = resource.get(word).filter(|value| !value.is_string()) {
                found = Some(FieldError::invalid(join(path, word), value.clone(), "must be a string"));
                return;
            }
        }
        if let Some(metadata) = resource.get_mut("metadata") {
            let at = join(path, "metadata");
            if metadata.is_null() {
                *metadata = json!({});
            }
            match typed_metadata(metadata, &at) {
                Ok(names) if unknown.len() < limits::COMPLAINTS => unknown.extend(names),
                Ok(_) => {}
                Err(error) => found = Some(FieldError::invalid(at, metadata.clone(), error)),
            }
        }
    });
    found.map_or(Ok(unknown), Err)
}

/// Complaints about the type and the metadata of a resource, and of those embedded in it.
pub(super) fn complaints(place: Place<'_>, object: &Value) -> Vec<FieldError> {
    let mut errors = Vec::new();
    if !place.node.embedded {
        resource(object, "", &mut errors);
    }
    validate(place, object, "", &mut errors);
    errors
}

/// The errors of embedded resources, without those that the stored object has too.
pub(super) fn changed(root: Place<'_>, new: &Value, old: Option<&Value>) -> Vec<FieldError> {
    let (mut errors, mut stored) = (Vec::new(), Vec::new());
    validate(root, new, "", &mut errors);
    if let Some(old) = old.filter(|_| (1..limits::COMPLAINTS).contains(&errors.len())) {
        validate(root, old, "", &mut stored);
        ratchet(&mut errors, &stored);
    }
    errors
}

fn each_mut(place: Place<'_>, value: &mut Value, path: &str, visit: &mut dyn FnMut(&mut Value, &str)) {
    if place.node.embedded && value.is_object() {
        visit(value, path);
    }
    match value {
        Value::Object(members) => {
            for (name, member) in members {
                if let Some(field) = place.field(name) {
                    each_mut(field, member, &join(path, name), visit);
                } else if let Some(each) = place.each() {
                    each_mut(each, member, &keyed(path, name), visit);
                }
            }
        }
        Value::Array(items) => {
            if let Some(each) = place.items() {
                for (at, item) in items.iter_mut().enumerate() {
                    each_mut(each, item, &format!("{path}[{at}]"), visit);
                }
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// Complaints about the types and the metadata of embedded resources.
pub(super) fn validate(place: Place<'_>, value: &Value, path: &str, errors: &mut Vec<FieldError>) {
    if errors.len() >= limits::COMPLAINTS {
        return;
    }
    match value {
        Value::Object(members) => {
            if place.node.embedded {
                resource(value, path, errors);
            }
            for (name, member) in members {
                if let Some(field) = place.field(name) {
                    validate(field, member, &join(path, name), errors);
                } else if let Some(each) = place.each() {
                    validate(each, member, &keyed(path, name), errors);
                }
            }
        }
        Value::Array(items) => {
            if let Some(each) = place.items() {
                for (at, item) in items.iter().enumerate() {
                    validate(each, item, &format!("{path}[{at}]"), errors);
                }
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

fn resource(resource: &Value, path: &str, errors: &mut Vec<FieldError>) {
    for word in ["apiVersion", "kind"] {
        let at = join(path, word);
        match resource.get(word) {
            None => errors.push(FieldError::required(at, "")),
            Some(Value::String(said)) if said.is_empty() => {
                errors.push(FieldError::invalid(at, "", "must not be empty"));
            }
            Some(Value::String(said)) if word == "kind" => errors.extend(kind_complaint(at, said)),
            Some(Value::String(said)) if said.matches('/').count() > 1 => {
                let detail = format!("unexpected GroupVersion string: {said}");
                errors.push(FieldError::invalid(at, said.as_str(), detail));
            }
            Some(Value::String(_)) => {}
            Some(other) => errors.push(FieldError::invalid(at, other.clone(), "must be a string")),
        }
    }
    if resource.get("metadata").is_some() {
        metadata(resource, path, errors);
    }
}

/// A kind in mixed case, which is a label in lower case.
pub(in crate::custom) fn kind_complaint(path: String, kind: &str) -> Option<FieldError> {
    let complaints = names::dns_label_1035(&kind.to_lowercase());
    (!complaints.is_empty()).then(|| {
        let detail = format!("may have mixed case, but should otherwise match: {}", complaints.join(","));
        FieldError::invalid(path, kind, detail)
    })
}

/// `path` is that of the resource.
fn metadata(resource: &Value, path: &str, errors: &mut Vec<FieldError>) {
    let mut found = Vec::new();
    let prefix: fn(&str) -> Vec<String> = |prefix| names::path_segment(&format!("{prefix}a"));
    for (field, rule) in
        [("generateName", prefix), ("name", names::path_segment), ("namespace", names::dns_label)]
    {
        named(&resource["metadata"], "metadata", field, rule, &mut found);
    }
    validate_common_metadata(resource, false, &mut found);
    for (at, entry) in items(resource, "/metadata/managedFields").iter().enumerate() {
        let path = format!("metadata.managedFields[{at}]");
        if text(entry, "/operation").is_empty() {
            found.push(FieldError::required(format!("{path}.operation"), "must not be empty"));
        } else {
            one_of(entry, &path, "operation", &["Apply", "Update"], &mut found);
        }
        let mut refuse = |field: &str, detail: &str| {
            let path = format!("metadata.managedFields[{at}].{field}");
            found.push(FieldError::invalid(path, entry[field].as_str().unwrap_or_default(), detail));
        };
        if !matches!(text(entry, "/fieldsType"), "" | "FieldsV1") {
            refuse("fieldsType", "must be `FieldsV1`");
        }
        if text(entry, "/manager").contains(char::is_control) {
            refuse("manager", "must only contain printable characters");
        }
        for (field, limit) in [("manager", MANAGER_BYTES), ("subresource", SUBRESOURCE_BYTES)] {
            if entry[field].as_str().is_some_and(|name| name.len() > limit) {
                found.push(FieldError::too_long(format!("metadata.managedFields[{at}].{field}"), limit));
            }
        }
    }
    let found = found.into_iter().take(limits::COMPLAINTS);
    errors.extend(found.map(|error| FieldError { field: join(path, &error.field), ..error }));
}
