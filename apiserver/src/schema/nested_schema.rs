//! The members of a definition's schema that hold a schema or something else: `items`, `additionalProperties`.
//!
//! OpenAPI cannot say "a schema or a boolean", so the table of types has them as free JSON. Go and protobuf have types for them,
//! and cannot carry anything else.

use serde_json::Value;

use super::check;
use super::node::Node;
use super::types::{Struct, Typed};

/// What such a member may hold besides a schema.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Alternative {
    Bool,
    Schemas,
}

/// None for all other members.
pub(super) fn alternative(owner: &Struct, member: &str) -> Option<Alternative> {
    let alternative = match member {
        "additionalItems" | "additionalProperties" => Alternative::Bool,
        "items" => Alternative::Schemas,
        _ => return None,
    };
    owner.name.ends_with(".JSONSchemaProps").then_some(alternative)
}

/// Removes from a stored member what does not fit its type; Balsa 0.1 did not look inside. `schema` is the type of a schema.
/// Returns whether it changed anything. A member of which nothing is left becomes null.
pub(super) fn repair(value: &mut Value, alternative: Alternative, schema: Typed<'_>) -> bool {
    let fitting = check::nested_schema(Node::from(value.clone()), alternative, schema);
    let is_changed = fitting != *value;
    *value = fitting;
    is_changed
}
