//! Removes what a schema does not know.

use serde_json::Value;

use super::path::shown_key;
use super::place::Place;
use crate::limits;

/// Members that every resource has, whatever its schema says.
pub(super) const RESOURCE_MEMBERS: [&str; 3] = ["apiVersion", "kind", "metadata"];

/// Of a whole object. Gives back the paths of what went, ordered; at most [`limits::COMPLAINTS`].
pub(super) fn unknown_fields(root: Place<'_>, object: &mut Value) -> Vec<String> {
    let mut walk = Walk::default();
    walk.visit(object, Some(root), Mode { is_resource: true, preserve: root.node.preserve });
    walk.found.sort();
    walk.found
}

/// Of a value inside of an object, such as a default.
pub(super) fn part(place: Place<'_>, value: &mut Value) {
    Walk::default().visit(value, Some(place), Mode::of(place));
}

#[derive(Default)]
struct Walk {
    /// `spec.containers[0]`
    path: String,
    found: Vec<String>,
}

#[derive(Clone, Copy)]
struct Mode {
    is_resource: bool,
    /// Unknown members stay.
    preserve: bool,
}

impl Mode {
    const UNKNOWN: Mode = Mode { is_resource: false, preserve: false };

    fn of(place: Place<'_>) -> Mode {
        Mode { is_resource: place.node.embedded, preserve: place.node.preserve }
    }
}

impl Walk {
    /// Without a place nothing is known of the value: members go, elements stay.
    fn visit(&mut self, value: &mut Value, place: Option<Place<'_>>, mode: Mode) {
        match value {
            Value::Object(members) => members.retain(|name, member| {
                if mode.is_resource && RESOURCE_MEMBERS.contains(&name.as_str()) {
                    return true;
                }
                let length = self.path.len();
                if length > 0 {
                    self.path.push('.');
                }
                self.path.push_str(shown_key(name));
                let stays = self.member(name, member, place, mode.preserve);
                self.path.truncate(length);
                stays
            }),
            Value::Array(items) => {
                let each = place.and_then(Place::items);
                if each.is_none() && mode.preserve {
                    return;
                }
                let mut below = each.map_or(Mode::UNKNOWN, Mode::of);
                below.preserve |= mode.preserve;
                for (at, item) in items.iter_mut().enumerate() {
                    let length = self.path.len();
                    self.path.push_str(&format!("[{at}]"));
                    self.visit(item, each, below);
                    self.path.truncate(length);
                }
            }
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        }
    }

    fn member(&mut self, name: &str, member: &mut Value, place: Option<Place<'_>>, preserve: bool) -> bool {
        let Some(place) = place else { return self.unknown() };
        match place.member(name) {
            Some(below) => self.visit(member, Some(below), Mode::of(below)),
            None if place.has_free_members() => self.visit(member, None, Mode::UNKNOWN),
            None if preserve => {}
            None => return self.unknown(),
        }
        true
    }

    fn unknown(&mut self) -> bool {
        if self.found.len() < limits::COMPLAINTS {
            self.found.push(self.path.clone());
        }
        false
    }
}

/// Removes members that are null where the schema neither allows null nor has a default.
pub(super) fn nulls(place: Place<'_>, value: &mut Value) {
    match value {
        Value::Object(members) => members.retain(|name, member| match place.member(name) {
            Some(below) if member.is_null() => !below.refuses_null() || below.default().is_some(),
            Some(below) => {
                nulls(below, member);
                true
            }
            None => true,
        }),
        Value::Array(items) => {
            if let Some(each) = place.items() {
                items.iter_mut().for_each(|item| nulls(each, item));
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}
