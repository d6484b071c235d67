//! Reads and edits JSON objects by pointer or pattern.
//!
//! A pattern is a dotted path whose segments may end in `[]`: `spec.containers[].ports[]` addresses every port
//! object. A segment that ends in `{}` addresses every value of a map.
//! Absent values and values of another shape are skipped: types were checked at decode.

use serde_json::{Map, Value};

pub use balsa_machinery::json::{entries, flag, int, items, text};

/// The member object, created when absent.
pub fn child<'v>(value: &'v mut Value, key: &str) -> &'v mut Value {
    if !value.is_object() {
        *value = Value::Object(Map::new());
    }
    let map = value.as_object_mut().expect("made an object above");
    map.entry(key).or_insert_with(|| Value::Object(Map::new()))
}

/// Sets a member; `value` becomes an object if it was none.
pub fn set(value: &mut Value, key: &str, member: impl Into<Value>) {
    if !value.is_object() {
        *value = Value::Object(Map::new());
    }
    value.as_object_mut().expect("made an object above").insert(key.to_owned(), member.into());
}

/// Sets a member unless it is there.
pub fn set_absent(value: &mut Value, key: &str, member: impl Into<Value>) {
    if value.get(key).is_none_or(Value::is_null) {
        set(value, key, member);
    }
}

pub fn remove(value: &mut Value, key: &str) -> Option<Value> {
    value.as_object_mut().and_then(|map| map.remove(key))
}

/// Removes a member that is an empty list. Upstream's storage cannot tell it from an absent one.
pub(crate) fn remove_if_empty(value: &mut Value, key: &str) {
    if value[key].as_array().is_some_and(Vec::is_empty) {
        remove(value, key);
    }
}

/// Makes a member of `new` what it is in `old`, absence included.
pub fn keep(new: &mut Value, old: &Value, key: &str) {
    match old.get(key) {
        Some(member) => set(new, key, member.clone()),
        None => {
            remove(new, key);
        }
    }
}

/// Visits every object that the pattern addresses.
pub fn each_mut(value: &mut Value, pattern: &str, visit: &mut dyn FnMut(&mut Value)) {
    if pattern.is_empty() {
        if value.is_object() {
            visit(value);
        }
        return;
    }
    let (segment, rest) = pattern.split_once('.').unwrap_or((pattern, ""));
    if let Some(key) = segment.strip_suffix("{}") {
        let entries = value.get_mut(key).and_then(Value::as_object_mut);
        return entries.into_iter().flatten().for_each(|(_, entry)| each_mut(entry, rest, visit));
    }
    match segment.strip_suffix("[]") {
        Some(key) => {
            let items = value.get_mut(key).and_then(Value::as_array_mut);
            items.into_iter().flatten().for_each(|item| each_mut(item, rest, visit));
        }
        None => {
            if let Some(member) = value.get_mut(segment) {
                each_mut(member, rest, visit);
            }
        }
    }
}

/// Visits every object that the pattern addresses, with its path (`spec.ports[0]`).
pub fn each<'v>(value: &'v Value, pattern: &str, visit: &mut dyn FnMut(&str, &'v Value)) {
    descend(value, pattern, String::new(), visit);
}

fn descend<'v>(value: &'v Value, pattern: &str, path: String, visit: &mut dyn FnMut(&str, &'v Value)) {
    if pattern.is_empty() {
        if value.is_object() {
            visit(&path, value);
        }
        return;
    }
    let (segment, rest) = pattern.split_once('.').unwrap_or((pattern, ""));
    if let Some(key) = segment.strip_suffix("{}") {
        for (name, entry) in value[key].as_object().into_iter().flatten() {
            descend(entry, rest, format!("{}[{name}]", join(&path, key)), visit);
        }
        return;
    }
    let key = segment.strip_suffix("[]").unwrap_or(segment);
    let here = join(&path, key);
    let Some(member) = value.get(key) else { return };
    if key.len() == segment.len() {
        return descend(member, rest, here, visit);
    }
    for (index, item) in member.as_array().into_iter().flatten().enumerate() {
        descend(item, rest, format!("{here}[{index}]"), visit);
    }
}

/// `spec` and `replicas` make `spec.replicas`.
pub(crate) fn join(path: &str, key: &str) -> String {
    if path.is_empty() { key.to_owned() } else { format!("{path}.{key}") }
}
