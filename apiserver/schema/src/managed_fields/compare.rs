//! What changed between two versions of an object: the fields that were added, modified and removed.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use super::ownable::Ownable;
use super::path::Step;
use super::set::{Place, Set};
use super::shape::{Shape, element_step, elements, member_type, members, shape};
use crate::Typed;
use crate::types::{List, Scalar, Type};

#[derive(Debug, Default)]
pub(super) struct Comparison {
    pub(super) added: Set,
    pub(super) modified: Set,
    pub(super) removed: Set,
}

impl Comparison {
    /// Added or modified.
    pub(super) fn set_now(&self) -> Set {
        self.added.clone().union(&self.modified)
    }

    /// Leaves out the fields that the write cannot own.
    pub(super) fn within(mut self, ownable: Ownable) -> Comparison {
        [&mut self.added, &mut self.modified, &mut self.removed]
            .into_iter()
            .for_each(|set| ownable.filter(set));
        self
    }
}

/// Compares as the stock server does: with every embedded struct there, if only empty, and every collection that Go always writes,
/// if only null, and every scalar that Go always writes.
/// So what lies on the way to a field is not taken for an addition, and `resources: {}` equals none.
pub(super) fn compare(old: &Value, new: &Value, ty: Typed<'_>) -> Comparison {
    let Some(pair) = differing(old, new, ty, &["metadata", "managedFields"]) else {
        return Comparison::default();
    };
    let [old, new] = pair.map(|side| with_embedded(side, ty));
    compare_as_written(&old, &new, ty)
}

/// Copies both sides without the members that are equal, and without the path `ignored`. `None` if nothing is left.
fn differing(old: &Value, new: &Value, ty: Typed<'_>, ignored: &[&str]) -> Option<[Value; 2]> {
    let (Value::Object(before), Value::Object(after), Shape::Members) =
        (old, new, shape(ty, Some(old), Some(new)))
    else {
        return (old != new).then(|| [old.clone(), new.clone()]);
    };
    let mut sides = [Map::new(), Map::new()];
    let added = after
        .iter()
        .filter(|(name, _)| !before.contains_key(*name))
        .map(|(name, new)| (name, None, Some(new)));
    for (name, old, new) in before.iter().map(|(name, old)| (name, Some(old), after.get(name))).chain(added) {
        let below = ignored.split_first().filter(|(first, _)| *first == name).map(|(_, below)| below);
        let pair = match (old, new, below) {
            (_, _, Some([])) => continue,
            (Some(old), Some(new), _) => {
                differing(old, new, member_type(ty, name), below.unwrap_or_default())
                    .map(|pair| pair.map(Some))
                    .unwrap_or_default()
            }
            _ => [old.cloned(), new.cloned()],
        };
        sides
            .iter_mut()
            .zip(pair)
            .for_each(|(side, value)| side.extend(value.map(|value| (name.clone(), value))));
    }
    sides.iter().any(|side| !side.is_empty()).then(|| sides.map(Value::Object))
}

pub(super) fn compare_as_written(old: &Value, new: &Value, ty: Typed<'_>) -> Comparison {
    let found = visit(Some(old), Some(new), ty);
    Comparison { added: found.added.below, modified: found.modified.below, removed: found.removed.below }
}

/// Adds the members that Go writes even if they are unset.
pub(super) fn with_embedded(mut value: Value, ty: Typed<'_>) -> Value {
    embed(&mut value, ty);
    value
}

fn embed(value: &mut Value, ty: Typed<'_>) {
    match (value, ty.as_list()) {
        (Value::Object(object), _) => {
            // Only Go's types have such fields, and only their names have a package.
            if ty.as_struct().is_some_and(|shape| shape.name.contains('.')) {
                add_embedded(object, ty);
                crate::canonical::add_zeros(object, ty);
            }
            for (name, value) in object.iter_mut().filter(|(_, value)| value.is_object() || value.is_array())
            {
                embed(value, member_type(ty, name));
            }
        }
        (Value::Array(items), Some(list)) => {
            items.iter_mut().for_each(|item| embed(item, ty.with(list.element)))
        }
        _ => {}
    }
}

/// Go writes null for the `apiGroup` of these if it is unset.
const TYPED_REFERENCES: [&str; 2] = ["core.v1.TypedLocalObjectReference", "core.v1.TypedObjectReference"];

fn add_embedded(object: &mut Map<String, Value>, ty: Typed<'_>) {
    let Some(shape) = ty.as_struct() else { return };
    let is_typed_reference = TYPED_REFERENCES.iter().any(|name| shape.name.ends_with(name));
    for field in &shape.fields {
        let present = match field.ty {
            Type::Scalar(_) if is_typed_reference && field.name == "apiGroup" => Value::Null,
            Type::Struct(_) if field.embedded => Value::Object(Map::new()),
            Type::List(_) | Type::Map(_) if field.keeps_zero => Value::Null,
            // Go writes null for a time that is unset and no pointer.
            Type::Scalar(Scalar::Time | Scalar::MicroTime)
                if (field.required || !field.keeps_zero) && field.name != "creationTimestamp" =>
            {
                Value::Null
            }
            Type::Struct(_) | Type::List(_) | Type::Map(_) | Type::Scalar(_) | Type::Any => continue,
        };
        object.entry(field.name.as_str()).or_insert(present);
    }
}

/// What is known of one place and of all below it.
#[derive(Default)]
struct Found {
    added: Place,
    modified: Place,
    removed: Place,
}

impl Found {
    fn add(&mut self, step: &Step, inner: Found) {
        self.added.add(step, inner.added);
        self.modified.add(step, inner.modified);
        self.removed.add(step, inner.removed);
    }
}

fn visit(old: Option<&Value>, new: Option<&Value>, ty: Typed<'_>) -> Found {
    let mut found = match shape(ty, old, new) {
        Shape::Leaf if is_free_map(ty, old) || is_free_map(ty, new) => of_changed_type(old, new, ty),
        Shape::Leaf => leaf(old, new),
        Shape::Members => of_members(old, new, ty),
        Shape::Elements(list) => of_elements(old, new, ty, list),
    };
    found.added.itself |= old.is_none() && new.is_some();
    found.removed.itself |= old.is_some() && new.is_none();
    found
}

fn leaf(old: Option<&Value>, new: Option<&Value>) -> Found {
    let mut found = Found::default();
    match (old, new) {
        (None, _) => found.added.itself = true,
        (_, None) => found.removed.itself = true,
        (Some(old), Some(new)) => found.modified.itself = old != new,
    }
    found
}

fn is_free_map(ty: Typed<'_>, value: Option<&Value>) -> bool {
    !ty.is_atomic() && ty.as_list().is_none() && value.is_some_and(Value::is_object)
}

/// A free-form value became a map, or stopped being one: it is modified, and its members are added or removed.
fn of_changed_type(old: Option<&Value>, new: Option<&Value>, ty: Typed<'_>) -> Found {
    let mut found = of_members(old, new, ty);
    found.modified.itself = true;
    found
}

fn of_members(old: Option<&Value>, new: Option<&Value>, ty: Typed<'_>) -> Found {
    let (before, after) = (members(old), members(new));
    if before.is_none_or(Map::is_empty) && after.is_none_or(Map::is_empty) {
        // Absent, null and empty differ, so nothing is below but the place itself counts.
        return leaf(old, new);
    }
    let mut found = Found::default();
    let gone =
        before.into_iter().flatten().filter(|(name, _)| !after.is_some_and(|map| map.contains_key(*name)));
    for (name, value) in gone {
        found.add(&Step::field(name), visit(Some(value), None, member_type(ty, name)));
    }
    for (name, value) in after.into_iter().flatten() {
        let old = before.and_then(|map| map.get(name));
        found.add(&Step::field(name), visit(old, Some(value), member_type(ty, name)));
    }
    found
}

fn of_elements(old: Option<&Value>, new: Option<&Value>, ty: Typed<'_>, list: &List) -> Found {
    if elements(old).is_empty() && elements(new).is_empty() {
        return leaf(old, new);
    }
    let mut by_step: BTreeMap<Step, (Vec<&Value>, Vec<&Value>)> = BTreeMap::new();
    for item in elements(old) {
        if let Ok(step) = element_step(ty, list, item) {
            by_step.entry(step).or_default().0.push(item);
        }
    }
    for item in elements(new) {
        if let Ok(step) = element_step(ty, list, item) {
            by_step.entry(step).or_default().1.push(item);
        }
    }
    let mut found = Found::default();
    for (step, (old, new)) in &by_step {
        found.add(step, element(old, new, ty.with(list.element)));
    }
    found
}

/// Usually one element on each side. Repeated ones are compared as a whole.
fn element(old: &[&Value], new: &[&Value], ty: Typed<'_>) -> Found {
    match (old, new) {
        ([] | [_], [] | [_]) => visit(old.first().copied(), new.first().copied(), ty),
        ([_, _, ..], [_, _, ..]) => {
            let modified = Place { itself: old != new, ..Place::default() };
            Found { modified, ..Found::default() }
        }
        ([_, _, ..], _) => {
            let mut found = new.first().map_or_else(Found::default, |new| visit(None, Some(*new), ty));
            found.removed.itself = true;
            found
        }
        (_, [_, _, ..]) => {
            let mut found = old.first().map_or_else(Found::default, |old| visit(Some(*old), None, ty));
            found.added.itself = true;
            found
        }
    }
}
