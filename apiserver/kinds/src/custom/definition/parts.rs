//! Subresources and printer columns of a version.

use balsa_schema::error::FieldError;
use serde_json::Value;

use super::Errors;
use crate::walk::text;

pub(super) fn subresources(subresources: &Value, path: &str, errors: &mut Errors) {
    let Some(scale) = subresources.get("scale").filter(|scale| scale.is_object()) else { return };
    for (name, starts, place) in [
        ("specReplicasPath", &[".spec."] as &[&str], "under .spec"),
        ("statusReplicasPath", &[".status."], "under .status"),
        ("labelSelectorPath", &[".spec.", ".status."], "under either .spec or .status"),
    ] {
        let (written, path) = (text(scale, &format!("/{name}")), format!("{path}.scale.{name}"));
        if written.is_empty() {
            if name != "labelSelectorPath" {
                errors.push(FieldError::required(path, ""));
            }
        } else if !written.starts_with('.') {
            errors.push(FieldError::invalid(path, written, "must be a simple json path starting with ."));
        } else if !starts.iter().any(|start| written.starts_with(start)) {
            errors.push(FieldError::invalid(path, written, format!("should be a json path {place}")));
        }
    }
}

const TYPES: &[&str] = &["boolean", "date", "integer", "number", "string"];
const FORMATS: &[&str] = &["byte", "date", "date-time", "double", "float", "int32", "int64", "password"];

pub(super) fn column(column: &Value, path: &str, errors: &mut Errors) {
    let word = |name: &str| text(column, &format!("/{name}"));
    let must = |words: &[&str]| format!("must be one of {}", words.join(","));
    if word("name").is_empty() {
        errors.push(FieldError::required(format!("{path}.name"), ""));
    }
    match word("type") {
        "" => errors.push(FieldError::required(format!("{path}.type"), must(TYPES))),
        kind if TYPES.contains(&kind) => {}
        other => errors.push(FieldError::invalid(format!("{path}.type"), other, must(TYPES))),
    }
    let format = word("format");
    if !format.is_empty() && !FORMATS.contains(&format) {
        errors.push(FieldError::invalid(format!("{path}.format"), format, must(FORMATS)));
    }
    // The stock server spells the field this way.
    let (at, written) = (format!("{path}.JSONPath"), word("jsonPath"));
    if written.is_empty() {
        errors.push(FieldError::required(at, ""));
    } else if !written.starts_with('.') {
        errors.push(FieldError::invalid(at, written, "must be a simple json path starting with ."));
    }
}
