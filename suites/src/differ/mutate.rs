//! Chooses one change to an object: a field is added, changed, removed, zero, huge, oddly spelled or of another type.

use std::collections::BTreeMap;

use balsa_machinery::json::{entries, items, text};
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::catalog::Schemas;
use super::edit::{Edit, child_pointer, children};
use super::limits;

/// Lengths just beyond the limits that validation commonly has.
const HUGE_LENGTHS: [usize; 6] = [64, 129, 254, 317, 1025, 4097];
const HUGE_COUNTS: [usize; 4] = [9, 17, 33, 101];

/// `values.yaml`
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Values {
    /// Likely valid values, by the name of a field or else by its type.
    pub usual: BTreeMap<String, Vec<Value>>,
    /// Values at or beyond the edge of what is valid, by type.
    pub odd: BTreeMap<String, Vec<Value>>,
}

pub(super) struct Mutator<'a> {
    pub schemas: &'a Schemas,
    pub values: &'a Values,
    pub random: StdRng,
}

/// A place in an object. Its value is null if it is absent.
#[derive(Clone)]
struct Place<'a> {
    pointer: String,
    /// The name of the field; an item has the name of its list.
    name: String,
    schema: &'a Value,
    value: Value,
}

impl<'a> Mutator<'a> {
    /// An edit of `object` whose pointer starts with `within`, if any place does.
    pub fn edit(&mut self, object: &Value, within: &str) -> Edit {
        let root = Place {
            pointer: String::new(),
            name: String::new(),
            schema: self.schemas.of(object),
            value: object.clone(),
        };
        let (mut present, mut absent) = (Vec::new(), Vec::new());
        self.collect(&root, &mut present, &mut absent);
        let adds = !absent.is_empty() && self.random.random_bool(0.45);
        let mut places = if adds { absent } else { present };
        if places.iter().any(|place| place.pointer.starts_with(within)) {
            places.retain(|place| place.pointer.starts_with(within));
        }
        // The metadata has the same rules in every kind, and would take up most edits of a small one.
        let weight = |place: &Place| if place.pointer.starts_with("/metadata") { 1 } else { 4 };
        let place = places.choose_weighted(&mut self.random, weight).expect("a sample has members").clone();
        if adds { self.add(place) } else { self.change(place) }
    }

    fn collect(&self, parent: &Place<'a>, present: &mut Vec<Place<'a>>, absent: &mut Vec<Place<'a>>) {
        let place = |key: &str, value: &Value| Place {
            pointer: child_pointer(&parent.pointer, key),
            name: if parent.value.is_array() { parent.name.clone() } else { key.to_owned() },
            schema: self.schemas.child(parent.schema, key),
            value: value.clone(),
        };
        for (key, value) in children(&parent.value) {
            let child = place(&key, value);
            self.collect(&child, present, absent);
            present.push(child);
        }
        if parent.value.is_object() {
            let properties = entries(self.schemas.resolve(parent.schema).0, "/properties");
            let unset = properties.filter(|(key, _)| parent.value.get(key).is_none());
            absent.extend(unset.map(|(key, _)| place(key, &Value::Null)));
        }
    }

    /// Invents a value for an absent field, and half of the time spoils one part of it.
    fn add(&mut self, mut place: Place<'a>) -> Edit {
        place.value = self.invent(&place.name, place.schema, 0);
        let pointer = std::mem::replace(&mut place.pointer, "/value".into());
        let mut holder = json!({ "value": place.value });
        if self.random.random_bool(0.5) {
            let mut parts = vec![place.clone()];
            self.collect(&place, &mut parts, &mut Vec::new());
            let part = parts.swap_remove(self.random.random_range(0..parts.len()));
            self.change(part).apply(&mut holder);
        }
        Edit { pointer, value: Some(holder["value"].take()) }
    }

    fn change(&mut self, place: Place<'a>) -> Edit {
        let value = match self.random.random_range(0..100) {
            0..15 => None,
            15..30 => Some(zero(&place.value)),
            30..33 => Some(Value::Null),
            33..35 => Some(self.pick(&self.values.odd, "any")),
            35..55 => Some(self.invent(&place.name, place.schema, 0)),
            55..65 => Some(self.huge(&place)),
            _ => Some(self.odd(&place)),
        };
        Edit { pointer: place.pointer, value }
    }

    fn invent(&mut self, name: &str, schema: &'a Value, depth: usize) -> Value {
        let kind = self.type_of(schema);
        let (resolved, _) = self.schemas.resolve(schema);
        if let Some(choice) = items(resolved, "/enum").choose(&mut self.random) {
            return choice.clone();
        }
        match kind {
            "array" => json!([self.invent(name, &resolved["items"], depth)]),
            "object" => self.invent_object(name, resolved, depth),
            "string" if self.values.usual.contains_key(name) => self.pick(&self.values.usual, name),
            _ => self.pick(&self.values.usual, kind),
        }
    }

    /// All required members and about two optional ones.
    fn invent_object(&mut self, name: &str, schema: &'a Value, depth: usize) -> Value {
        let mut members = Map::new();
        if let Some(element) = schema.get("additionalProperties").filter(|_| depth < limits::INVENTED_DEPTH) {
            let key = self.pick(
                &self.values.usual,
                if self.type_of(element) == "Quantity" { "resourceName" } else { "key" },
            );
            members.insert(text(&key, "").to_owned(), self.invent(name, element, depth + 1));
        }
        let count = entries(schema, "/properties").count();
        for (key, property) in entries(schema, "/properties") {
            let is_required = items(schema, "/required").contains(&key.as_str().into());
            if is_required || (depth < limits::INVENTED_DEPTH && self.random.random_range(0..count + 1) < 2) {
                members.insert(key.clone(), self.invent(key, property, depth + 1));
            }
        }
        members.into()
    }

    fn huge(&mut self, place: &Place<'a>) -> Value {
        let length = *HUGE_LENGTHS.choose(&mut self.random).expect("not empty");
        let count = *HUGE_COUNTS.choose(&mut self.random).expect("not empty");
        match &place.value {
            Value::String(old) => format!("{}{old}", "a".repeat(length.saturating_sub(old.len()))).into(),
            Value::Array(old) if !old.is_empty() => {
                (0..count).map(|index| numbered(&old[0], index)).collect()
            }
            Value::Number(_) => self.pick(&self.values.odd, "huge"),
            _ => self.odd(place),
        }
    }

    fn odd(&mut self, place: &Place<'a>) -> Value {
        match place.value.clone() {
            Value::Bool(old) => json!(!old),
            Value::Array(mut old) => {
                let repeated = old.first().filter(|_| self.random.random_bool(0.5)).cloned();
                let item = self.schemas.child(place.schema, "0");
                old.push(repeated.unwrap_or_else(|| self.invent(&place.name, item, 1)));
                old.into()
            }
            // One member gets another key: an odd one, or its own in capitals.
            Value::Object(mut old) => {
                let keys: Vec<_> = old.keys().cloned().collect();
                let key = keys.choose(&mut self.random).cloned().unwrap_or_default();
                let odd = self.pick(&self.values.odd, "string");
                let spelled =
                    if self.random.random_bool(0.2) { key.to_uppercase() } else { text(&odd, "").to_owned() };
                let value = old.remove(&key).unwrap_or(json!("a"));
                old.insert(spelled, value);
                old.into()
            }
            Value::String(old) if self.random.random_bool(0.3) => {
                let spellings = [
                    old.to_uppercase(),
                    old.to_lowercase(),
                    format!(" {old}"),
                    format!("{old}\n"),
                    format!("{old}."),
                    format!("{old}/"),
                ];
                json!(spellings.choose(&mut self.random))
            }
            _ => self.pick(&self.values.odd, self.type_of(place.schema)),
        }
    }

    /// A key of `values.yaml`, or `array` or `object`.
    fn type_of(&self, schema: &'a Value) -> &'a str {
        let (resolved, name) = self.schemas.resolve(schema);
        let mut keys = [name, text(resolved, "/format")].into_iter();
        keys.find(|key| self.values.odd.contains_key(*key))
            .unwrap_or(resolved["type"].as_str().unwrap_or("any"))
    }

    fn pick(&mut self, pools: &BTreeMap<String, Vec<Value>>, key: &str) -> Value {
        let pool = pools.get(key).or(pools.get("any"));
        pool.and_then(|pool| pool.choose(&mut self.random)).cloned().unwrap_or_default()
    }
}

fn zero(value: &Value) -> Value {
    match value {
        Value::Null => Value::Null,
        Value::Bool(_) => json!(false),
        Value::Number(_) => json!(0),
        Value::String(_) => json!(""),
        Value::Array(_) => json!([]),
        Value::Object(_) => json!({}),
    }
}

/// A copy of an item that is no duplicate of its siblings, if it is a string or has a name.
fn numbered(item: &Value, index: usize) -> Value {
    let mut copy = item.clone();
    if let Some(Value::String(name)) = copy.pointer_mut(if item.is_string() { "" } else { "/name" }) {
        name.push_str(&index.to_string());
    }
    copy
}
