//! A configuration merged over an object without anybody owning its fields, as mutating policies do.

use serde_json::Value;

use super::merge::merge;
use super::shape::{elements, member_type, members};
use super::validate;
use crate::types::ListMerge;
use crate::{Gvk, Typed, limits};

/// The error is the stock text.
pub fn overlay<'k>(kind: impl Into<Gvk<'k>>, live: &Value, configuration: &Value) -> Result<Value, String> {
    let kind = kind.into();
    let ty = kind.typed().ok_or_else(|| format!("no schema for {} {}", kind.api_version(), kind.kind))?;
    if let Some(complaints) = validate::complaints(configuration, ty) {
        return Err(format!("failed to convert patch object to typed object: {complaints}"));
    }
    let mut whole = Vec::new();
    find_atomic(configuration, ty, String::new(), &mut whole);
    if !whole.is_empty() {
        let places = whole.join(", ");
        return Err(format!(
            "invalid ApplyConfiguration: may not mutate atomic arrays, maps or structs: {places}"
        ));
    }
    merge(live, configuration, ty).map_err(|why| format!("failed to merge patch: {why}"))
}

/// Places that a merge would replace as a whole: what the configuration does not name there would be lost.
fn find_atomic(value: &Value, ty: Typed<'_>, path: String, found: &mut Vec<String>) {
    if found.len() >= limits::COMPLAINTS {
        return;
    }
    if let Some(list) = ty.as_list().filter(|_| value.is_array()) {
        if matches!(list.merge, ListMerge::Atomic { .. }) {
            found.push(path.clone());
        }
        for (at, item) in elements(Some(value)).iter().enumerate() {
            find_atomic(item, ty.with(list.element), format!("{path}[{at}]"), found);
        }
    } else if let Some(members) = members(Some(value)) {
        if ty.is_atomic() {
            found.push(path.clone());
        }
        for (name, member) in members {
            find_atomic(
                member,
                member_type(ty, name),
                format!("{path}.{}", &name[..name.floor_char_boundary(limits::SHOWN_KEY_BYTES)]),
                found,
            );
        }
    }
}
