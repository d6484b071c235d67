//! Type and metadata of an object, and of the resources embedded in it: typed, whatever the schema says.

use serde_json::Value;

use super::path::keyed;
use super::place::Place;
use crate::error::FieldError;
use crate::kinds::check::value_named;
use crate::kinds::names;
use crate::kinds::walk::{entries, items, join, text};
use crate::limits;
use crate::schema::decode;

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
        metadata(resource, &join(path, "metadata"), errors);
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

fn metadata(resource: &Value, path: &str, errors: &mut Vec<FieldError>) {
    let word = |name: &str| text(resource, &format!("/metadata/{name}")).to_owned();
    for (field, complaints) in [
        ("generateName", names::path_segment as fn(&str) -> Vec<String>),
        ("name", names::path_segment),
        ("namespace", names::dns_label),
    ] {
        let value = word(field);
        if !value.is_empty() {
            value_named(&value, &join(path, field), complaints, errors);
        }
    }
    let labels = join(path, "labels");
    for (key, value) in entries(resource, "/metadata/labels") {
        value_named(key, &labels, names::qualified, errors);
        value_named(value.as_str().unwrap_or_default(), &labels, names::label_value, errors);
    }
    let annotations = join(path, "annotations");
    for (key, _) in entries(resource, "/metadata/annotations") {
        let complaints = names::qualified(&key.to_lowercase());
        errors.extend(complaints.into_iter().map(|why| FieldError::invalid(&annotations, key.as_str(), why)));
    }
    for finalizer in items(resource, "/metadata/finalizers").iter().filter_map(Value::as_str) {
        value_named(finalizer, &join(path, "finalizers"), names::qualified, errors);
    }
}
