//! Lists whose elements are unique: whole elements of a set, and keys of a map.

use std::collections::HashMap;

use balsa_schema::error::FieldError;
use serde_json::{Map, Value};

use super::node::NameId;
use super::path;
use super::place::Place;
use crate::limits;
use crate::walk::join;

/// Of a new object; of a changed one only if the old one was without fault.
pub(super) fn changed(root: Place<'_>, new: &Value, old: Option<&Value>) -> Vec<FieldError> {
    let errors = complaints(root, new);
    match old {
        Some(old) if !errors.is_empty() && !complaints(root, old).is_empty() => Vec::new(),
        _ => errors,
    }
}

fn complaints(root: Place<'_>, object: &Value) -> Vec<FieldError> {
    let mut errors = Vec::new();
    visit(root, object, "", &mut errors);
    errors
}

fn visit(place: Place<'_>, value: &Value, path: &str, errors: &mut Vec<FieldError>) {
    if errors.len() >= limits::COMPLAINTS {
        return;
    }
    match value {
        Value::Object(members) => {
            for (name, member) in members {
                if let Some(field) = place.field(name) {
                    visit(field, member, &join(path, name), errors);
                } else if let Some(each) = place.each() {
                    visit(each, member, &path::keyed(path, name), errors);
                }
            }
        }
        Value::Array(items) => {
            if place.is_set() {
                let repeated = repeated(items.iter());
                errors.extend(
                    repeated.map(|at| FieldError::duplicate(format!("{path}[{at}]"), items[at].clone())),
                );
            }
            if let Some(keys) = place.list_keys() {
                keyed(place, keys, items, path, errors);
            }
            if let Some(each) = place.items() {
                for (at, item) in items.iter().enumerate() {
                    visit(each, item, &format!("{path}[{at}]"), errors);
                }
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

fn keyed(place: Place<'_>, keys: &[NameId], items: &[Value], path: &str, errors: &mut Vec<FieldError>) {
    if let Some(at) = items.iter().position(|item| !item.is_null() && !item.is_object()) {
        let detail = "must be an object for an array of list-type map";
        return errors.push(FieldError::invalid(format!("{path}[{at}]"), items[at].clone(), detail));
    }
    let key = |item: &Value| -> Value {
        let value = |id: &NameId| {
            let name = place.name(*id);
            Some((name.to_owned(), item.get(name)?.clone()))
        };
        Value::Object(keys.iter().filter_map(value).collect::<Map<_, _>>())
    };
    let found: Vec<Value> = items.iter().map(key).collect();
    errors.extend(
        repeated(found.iter()).map(|at| FieldError::duplicate(format!("{path}[{at}]"), found[at].clone())),
    );
}

/// Where each value occurs for the second time.
fn repeated<'v>(values: impl Iterator<Item = &'v Value>) -> impl Iterator<Item = usize> {
    let mut times: HashMap<&Value, usize> = HashMap::new();
    let mut found = Vec::new();
    for (at, value) in values.enumerate() {
        let times = times.entry(value).or_default();
        *times += 1;
        if *times == 2 {
            found.push(at);
        }
    }
    found.into_iter().take(limits::COMPLAINTS)
}
