//! What is wrong with an access review, in the words of the stock server.
//!
//! Source: k8s.io/kubernetes `pkg/apis/authorization/validation` (rules and texts).

use balsa_base::json::text;
use balsa_kinds::check::value_named;
use balsa_kinds::walk::{entries, items};
use balsa_machinery::names;
use balsa_schema::error::{ApiError, FieldError, GroupKind};
use serde_json::Value;

const GROUP: &str = "authorization.k8s.io";

pub fn invalid_unless_empty(kind: &str, errors: Vec<FieldError>) -> Result<(), ApiError> {
    if errors.is_empty() { Ok(()) } else { Err(ApiError::invalid(&GroupKind::new(GROUP, kind), "", errors)) }
}

pub fn attribute_errors(spec: &Value) -> Vec<FieldError> {
    let given = |field: &str| spec.get(field).is_some_and(Value::is_object);
    let mut errors = Vec::new();
    if given("resourceAttributes") == given("nonResourceAttributes") {
        let detail = "exactly one of nonResourceAttributes or resourceAttributes must be specified";
        errors.push(FieldError::invalid("spec", spec["nonResourceAttributes"].clone(), detail));
    }
    errors.extend(selector_errors(&spec["resourceAttributes"]));
    errors
}

/// A review is not stored, so it has no metadata. Only a local one has a namespace.
pub fn metadata_error(review: &Value, is_local: bool) -> Option<FieldError> {
    let is_allowed = |member: &str| member == "managedFields" || (is_local && member == "namespace");
    let detail = if is_local { "must be empty except for namespace" } else { "must be empty" };
    let mut members = entries(review, "/metadata");
    members
        .any(|(member, value)| !value.is_null() && !is_allowed(member))
        .then(|| FieldError::invalid("metadata", review["metadata"].clone(), detail))
}

pub fn subject_errors(spec: &Value) -> Vec<FieldError> {
    let has_groups = spec["groups"].as_array().is_some_and(|groups| !groups.is_empty());
    if text(&spec["user"]).is_empty() && !has_groups {
        return vec![FieldError::invalid("spec.user", "", "at least one of user or group must be specified")];
    }
    Vec::new()
}

fn selector_errors(attributes: &Value) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for name in ["fieldSelector", "labelSelector"] {
        let Some(selector) = attributes.get(name).filter(|selector| selector.is_object()) else { continue };
        let place = format!("spec.resourceAttributes.{name}");
        let raw = text(&selector["rawSelector"]).to_owned();
        let requirements = selector["requirements"].as_array().map(Vec::as_slice).unwrap_or_default();
        match (raw.is_empty(), requirements.is_empty()) {
            (false, false) => errors.push(FieldError::invalid(
                format!("{place}.rawSelector"),
                raw,
                "may not specified at the same time as requirements",
            )),
            (true, true) => errors.push(FieldError::required(
                format!("{place}.requirements"),
                format!("when {place} is specified, requirements or rawSelector is required"),
            )),
            _ => {}
        }
        for (at, requirement) in requirements.iter().enumerate() {
            let place = format!("{place}.requirements[{at}]");
            errors.extend(value_error(requirement, &place));
            errors.extend(key_errors(name, text(&requirement["key"]), format!("{place}.key")));
            let values = items(requirement, "/values").iter().filter_map(Value::as_str).enumerate();
            for (at, value) in values.filter(|_| name == "labelSelector") {
                value_named(value, &format!("{place}.values[{at}]"), names::label_value, &mut errors);
            }
        }
    }
    errors
}

/// Operators that we do not know may come from newer clients, and are left out of the question.
fn value_error(requirement: &Value, place: &str) -> Option<FieldError> {
    let has_values = requirement["values"].as_array().is_some_and(|values| !values.is_empty());
    let field = format!("{place}.values");
    match requirement["operator"].as_str().unwrap_or_default() {
        "In" | "NotIn" if !has_values => {
            Some(FieldError::required(field, "must be specified when `operator` is 'In' or 'NotIn'"))
        }
        "Exists" | "DoesNotExist" if has_values => Some(FieldError::forbidden(
            field,
            "may not be specified when `operator` is 'Exists' or 'DoesNotExist'",
        )),
        _ => None,
    }
}

fn key_errors(selector: &str, key: &str, field: String) -> Vec<FieldError> {
    if selector == "labelSelector" {
        let complaints = names::qualified(key).into_iter();
        return complaints.map(|why| FieldError::invalid(field.clone(), key, why)).collect();
    }
    if key.is_empty() { vec![FieldError::required(field, "must be specified")] } else { Vec::new() }
}
