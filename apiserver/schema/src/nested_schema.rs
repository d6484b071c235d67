//! Identifies the schema members, such as `items`, that hold either a schema or another value.
//!
//! OpenAPI cannot say "a schema or a boolean", so the table of types has them as free JSON. Go and protobuf have types for them,
//! and cannot carry anything else.

use super::types::Struct;

/// What such a member may hold besides a schema.
#[derive(Clone, Copy, PartialEq)]
pub enum Alternative {
    Bool,
    Schemas,
}

/// None for all other members.
pub fn alternative(owner: &Struct, member: &str) -> Option<Alternative> {
    let alternative = match member {
        "additionalItems" | "additionalProperties" => Alternative::Bool,
        "items" => Alternative::Schemas,
        _ => return None,
    };
    owner.name.ends_with(".JSONSchemaProps").then_some(alternative)
}
