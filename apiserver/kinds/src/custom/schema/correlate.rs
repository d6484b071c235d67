//! Which old value a new one replaces, so that what did not change need not satisfy a schema that became stricter.
//!
//! Members correspond by name, elements of a list of type map by their keys, and no other elements.
//! Source: KEP-4008 (validation ratcheting).

use std::collections::HashMap;

use serde_json::Value;

use super::node::NameId;
use super::place::Place;

/// A new value, the old one that it replaces, and their schema.
#[derive(Debug, Clone, Copy)]
pub(super) struct Old<'a> {
    old: &'a Value,
    new: &'a Value,
    place: Place<'a>,
}

impl<'a> Old<'a> {
    pub(super) fn new(old: &'a Value, new: &'a Value, place: Place<'a>) -> Old<'a> {
        Old { old, new, place }
    }

    pub(super) fn value(self) -> &'a Value {
        self.old
    }

    pub(super) fn member(self, name: &str) -> Option<Old<'a>> {
        let (old, new) = (self.old.as_object()?.get(name)?, self.new.as_object()?.get(name)?);
        Some(Old { old, new, place: self.place.member(name)? })
    }

    /// For each element of the new list, the first old one with its keys. Empty unless both are lists of type map.
    pub(super) fn elements(self) -> Vec<Option<Old<'a>>> {
        let (Some(keys), Some(each)) = (self.place.list_keys(), self.place.items()) else {
            return Vec::new();
        };
        let (Some(old), Some(new)) = (self.old.as_array(), self.new.as_array()) else { return Vec::new() };
        let by_key: HashMap<Vec<&Value>, &Value> =
            old.iter().rev().filter_map(|old| Some((key(old, keys, self.place)?, old))).collect();
        let pair = |new| Some(Old { old: by_key.get(&key(new, keys, self.place)?)?, new, place: each });
        new.iter().map(pair).collect()
    }
}

/// The values of all keys; None if one is absent or no scalar.
fn key<'v>(element: &'v Value, keys: &[NameId], place: Place<'_>) -> Option<Vec<&'v Value>> {
    let members = element.as_object()?;
    let value = |id: &NameId| {
        let value = members.get(place.name(*id))?;
        (value.is_boolean() || value.is_number() || value.is_string()).then_some(value)
    };
    keys.iter().map(value).collect()
}

/// Equal but for the order of elements that have keys. Members that the schema does not know count as changed.
pub(super) fn unchanged(pair: Old<'_>) -> bool {
    match (pair.old, pair.new) {
        (Value::Object(old), Value::Object(new)) => {
            old.len() == new.len() && new.keys().all(|name| pair.member(name).is_some_and(unchanged))
        }
        (Value::Array(old), Value::Array(new))
            if pair.place.list_keys().is_some() && pair.place.items().is_some() && !old.is_empty() =>
        {
            old.len() == new.len()
                && pair.elements().into_iter().all(|element| element.is_some_and(unchanged))
        }
        (old, new) => old == new,
    }
}
