//! Changes to JSON values: one edit at a pointer, and merge patches (RFC 7386).

use serde_json::{Map, Value, json};

/// Sets or removes the value at a JSON pointer.
pub(super) struct Edit {
    pub pointer: String,
    pub value: Option<Value>,
}

impl Edit {
    /// Does nothing if the parent is absent. An index at the end of a list appends.
    pub fn apply(&self, root: &mut Value) {
        let Some((parent, last)) = self.pointer.rsplit_once('/') else { return };
        let key = last.replace("~1", "/").replace("~0", "~");
        match (root.pointer_mut(parent), self.value.clone(), key.parse::<usize>()) {
            (Some(Value::Object(members)), Some(value), _) => drop(members.insert(key, value)),
            (Some(Value::Object(members)), None, _) => drop(members.remove(&key)),
            (Some(Value::Array(items)), Some(value), Ok(at)) if at < items.len() => items[at] = value,
            (Some(Value::Array(items)), Some(value), Ok(_)) => items.push(value),
            (Some(Value::Array(items)), None, Ok(at)) if at < items.len() => drop(items.remove(at)),
            _ => {}
        }
    }

    pub fn describe(&self) -> String {
        match &self.value {
            Some(value) => format!("{} = {value}", self.pointer),
            None => format!("{} removed", self.pointer),
        }
    }
}

pub(super) fn child_pointer(parent: &str, key: &str) -> String {
    format!("{parent}/{}", key.replace('~', "~0").replace('/', "~1"))
}

/// The members of an object or the items of a list, with their keys.
pub(super) fn children(value: &Value) -> Vec<(String, &Value)> {
    match value {
        Value::Object(members) => members.iter().map(|(key, child)| (key.clone(), child)).collect(),
        Value::Array(items) => items.iter().enumerate().map(|(at, child)| (at.to_string(), child)).collect(),
        _ => Vec::new(),
    }
}

pub(super) fn merge(target: &mut Value, patch: &Value) {
    let Value::Object(changes) = patch else { return target.clone_from(patch) };
    if !target.is_object() {
        *target = json!({});
    }
    let members = target.as_object_mut().expect("made an object above");
    for (key, change) in changes {
        match change {
            Value::Null => drop(members.remove(key)),
            _ => merge(members.entry(key).or_insert(Value::Null), change),
        }
    }
}

/// The merge patch that turns `from` into `to`.
pub(super) fn merge_patch(from: &Value, to: &Value) -> Value {
    let (Value::Object(old), Value::Object(new)) = (from, to) else { return to.clone() };
    let removed = old.keys().filter(|key| !new.contains_key(*key)).map(|key| (key.clone(), Value::Null));
    let changed = new.iter().filter(|(key, value)| old.get(*key) != Some(value));
    let changed = changed.map(|(key, value)| (key.clone(), merge_patch(&from[key], value)));
    Value::Object(removed.chain(changed).collect::<Map<_, _>>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_merge_patch_of_an_edit_repeats_it() {
        let from = json!({ "a": { "x/y": 1, "z": [1, 2] }, "b": true });
        for (pointer, value) in
            [("/a/x~1y", None), ("/a/z/0", None), ("/a/z/2", Some(json!(3))), ("/c", Some(json!({})))]
        {
            let (mut edited, mut patched) = (from.clone(), from.clone());
            Edit { pointer: pointer.into(), value }.apply(&mut edited);
            merge(&mut patched, &merge_patch(&from, &edited));
            assert_ne!(edited, from, "{pointer}");
            assert_eq!(patched, edited, "{pointer}");
        }
    }
}
