//! Defaults: filled in where a field is absent or a null that its schema does not allow.

use std::sync::Arc;

use balsa_schema::measure::json_bytes;
use serde_json::Value;

use super::node::{Fact, NodeId};
use super::place::Place;
use super::{Structural, prune};
use crate::limits;

/// Stops after [`limits::DEFAULTED_BYTES`]. The object is then too large to be stored.
pub(super) fn fill(place: Place<'_>, value: &mut Value) {
    let mut room = limits::DEFAULTED_BYTES;
    fill_within(place, value, &mut room);
}

fn fill_within(place: Place<'_>, value: &mut Value, room: &mut usize) {
    if *room == 0 {
        return;
    }
    match value {
        Value::Object(members) => {
            for (name, field) in place.fields() {
                let Some(default) = field.default() else { continue };
                let is_there =
                    members.get(name).is_some_and(|member| !member.is_null() || !field.refuses_null());
                if !is_there {
                    *room = room.saturating_sub(name.len() + json_bytes(default));
                    members.insert(name.to_owned(), default.clone());
                }
            }
            for (name, member) in members.iter_mut() {
                if let Some(field) = place.field(name) {
                    fill_within(field, member, room);
                } else if let Some(each) = place.each() {
                    fill_element(each, member, room);
                }
            }
        }
        Value::Array(items) => {
            if let Some(each) = place.items() {
                items.iter_mut().for_each(|item| fill_element(each, item, room));
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

fn fill_element(place: Place<'_>, element: &mut Value, room: &mut usize) {
    if element.is_null()
        && *room > 0
        && place.refuses_null()
        && let Some(default) = place.default()
    {
        *room = room.saturating_sub(json_bytes(default));
        *element = default.clone();
    }
    fill_within(place, element, room);
}

impl Structural {
    /// A default holds nothing that pruning would take out of an object.
    pub(super) fn prune_defaults(&mut self) {
        let pruned: Vec<Option<Value>> = self
            .nodes
            .iter()
            .enumerate()
            .map(|(at, node)| {
                let place = Place { schema: self, node, id: NodeId(at as u32) };
                let default = place.default()?;
                let mut pruned = default.clone();
                prune::part(place, &mut pruned);
                (pruned != *default).then_some(pruned)
            })
            .collect();
        for (node, pruned) in Arc::make_mut(&mut self.nodes).iter_mut().zip(pruned) {
            let default = node.facts.iter_mut().find_map(|fact| match fact {
                Fact::Default(value) => Some(value),
                _ => None,
            });
            if let (Some(default), Some(pruned)) = (default, pruned) {
                **default = pruned;
            }
        }
    }
}
