//! All the fields that an object sets: what an applied configuration owns.

use std::collections::BTreeMap;

use serde_json::Value;

use super::path::Step;
use super::set::{Place, Set};
use super::shape::{Shape, element_step, elements, member_type, members, shape};
use crate::Typed;
use crate::types::List;

pub(super) fn field_set(value: &Value, ty: Typed<'_>) -> Set {
    place(value, ty).below
}

fn place(value: &Value, ty: Typed<'_>) -> Place {
    match shape(ty, None, Some(value)) {
        Shape::Leaf => Place { itself: true, below: Set::default() },
        Shape::Members => of_members(value, ty),
        Shape::Elements(list) => of_elements(elements(Some(value)), ty, list),
    }
}

fn of_members(value: &Value, ty: Typed<'_>) -> Place {
    let mut found = Place::default();
    for (name, member) in members(Some(value)).into_iter().flatten() {
        let mut inner = place(member, member_type(ty, name));
        let empty = member.is_null() || member.as_object().is_some_and(serde_json::Map::is_empty);
        // Keys of a map are owned like list elements; fields of a struct are there anyway.
        inner.itself |= empty || ty.field(name).is_none();
        found.add(&Step::field(name), inner);
    }
    found
}

fn of_elements(items: &[Value], ty: Typed<'_>, list: &List) -> Place {
    let steps: Vec<(Step, &Value)> =
        items.iter().filter_map(|item| Some((element_step(ty, list, item).ok()?, item))).collect();
    let mut counts: BTreeMap<&Step, usize> = BTreeMap::new();
    steps.iter().for_each(|(step, _)| *counts.entry(step).or_default() += 1);
    let mut found = Place::default();
    for (step, item) in &steps {
        // Repeated elements cannot be told apart: they are owned as a whole.
        let is_single = counts[step] == 1;
        let below = if is_single { place(item, ty.with(list.element)).below } else { Set::default() };
        found.add(step, Place { itself: true, below });
    }
    found
}
