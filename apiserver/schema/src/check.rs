//! Checks a body against its type, with the errors of upstream's decoder.
//!
//! In: a [`Node`] and its type. Out: the value without unknown members and nulls,
//! the strict complaints (unknown and repeated members, in document order, as many as anybody reads), and the
//! first type error, if any. Paths of strict complaints have indexes (`spec.containers[0].x`); those of type errors do not.

use std::fmt::Write;

use serde_json::{Map, Value};

use super::go_type;
use super::nested_schema::{self, Alternative};
use super::node::{Node, push_member};
use super::scalar::{self, Refusal};
use super::types::{Struct, Type, Typed};
use crate::limits;

pub(crate) struct Checked {
    pub(crate) value: Value,
    /// `unknown field "spec.foo"`, `duplicate field "spec.replicas"`
    pub(crate) strict: Vec<String>,
    /// `json: cannot unmarshal string into Go struct field DeploymentSpec.spec.replicas of type int32`
    pub(crate) error: Option<String>,
}

pub(crate) fn check(node: Node, ty: Typed<'_>) -> Checked {
    let mut walk = Walk::default();
    let value = walk.value(node, ty).unwrap_or(Value::Null);
    Checked { value, strict: walk.strict, error: walk.error }
}

/// Removes from a stored member what does not fit its type; Balsa 0.1 did not look inside. `schema` is the type of a schema.
/// Returns whether it changed anything. A member of which nothing is left becomes null.
pub(crate) fn repair_nested_schema(value: &mut Value, alternative: Alternative, schema: Typed<'_>) -> bool {
    let fitting =
        Walk::default().nested_schema(Node::from(value.clone()), alternative, schema).unwrap_or_default();
    let is_changed = fitting != *value;
    *value = fitting;
    is_changed
}

#[derive(Default)]
struct Walk<'s> {
    /// `spec.containers[0].image`
    path: String,
    /// Names of the fields above, without indexes and keys.
    fields: Vec<&'s str>,
    /// The innermost struct.
    owner: &'s str,
    strict: Vec<String>,
    /// Length of all that was complained about, repeated complaints included: a path can be as long as the body, and be
    /// complained about as often as a member fits into it.
    told_bytes: usize,
    error: Option<String>,
}

impl<'s> Walk<'s> {
    /// None: nothing to store (null, or refused).
    fn value(&mut self, node: Node, ty: Typed<'s>) -> Option<Value> {
        match (ty.ty, node) {
            (Type::Any, Node::Null) => None,
            (Type::Any, node) => Some(node.into_value()),
            (_, Node::Null) => None,
            (Type::Scalar(kind), node) => match scalar::read(node, kind) {
                // Go's zero time is no time at all.
                Ok(value) => Some(value).filter(|value| !value.is_null()),
                Err(refusal) => {
                    self.refuse(refusal);
                    None
                }
            },
            (Type::Struct(id), Node::Object(members)) => {
                Some(self.members(members, ty, ty.schemas.struct_(id)))
            }
            (Type::Map(id), Node::Object(members)) => {
                Some(self.entries(members, ty.with(ty.schemas.map(id).element)))
            }
            (Type::List(id), Node::Array(items)) => {
                Some(self.items(items, ty.with(ty.schemas.list(id).element)))
            }
            (_, node) => {
                self.type_error(node.go_word(), &go_type::name(ty));
                None
            }
        }
    }

    fn members(&mut self, members: Vec<(String, Node)>, ty: Typed<'s>, shape: &'s Struct) -> Value {
        let outer = std::mem::replace(&mut self.owner, go_type::bare(&shape.name));
        let mut seen: Vec<&'s str> = Vec::new();
        let mut object = Map::new();
        for (key, node) in members {
            let length = self.path.len();
            push_member(&mut self.path, &key);
            match shape.field(&key) {
                None => self.complain("unknown"),
                Some(field) => {
                    if seen.contains(&field.name.as_str()) {
                        self.complain("duplicate");
                    } else {
                        seen.push(&field.name);
                    }
                    self.fields.push(&field.name);
                    // The last one of repeated members wins, also when it is null.
                    let value = match nested_schema::alternative(shape, &key) {
                        Some(alternative) => self.nested_schema(node, alternative, ty),
                        None => self.value(node, ty.with(field.ty)),
                    };
                    match value {
                        Some(value) => object.insert(key, value),
                        None => object.remove(&key),
                    };
                    self.fields.pop();
                }
            }
            self.path.truncate(length);
        }
        self.owner = outer;
        Value::Object(object)
    }

    /// Go decodes these members with a function of their own, which drops unknown members without a complaint.
    fn nested_schema(&mut self, node: Node, alternative: Alternative, schema: Typed<'s>) -> Option<Value> {
        // With no room for complaints, none is made.
        let told_bytes = std::mem::replace(&mut self.told_bytes, usize::MAX);
        let value = match (node, alternative) {
            (node @ Node::Object(_), _) => self.value(node, schema),
            (Node::Array(items), Alternative::Schemas) => Some(self.items(items, schema)),
            (Node::Bool(allows), Alternative::Bool) => Some(Value::Bool(allows)),
            (Node::Null, _) | (_, Alternative::Schemas) => None,
            (_, Alternative::Bool) => {
                self.refuse(Refusal::Text("boolean or JSON schema expected".to_owned()));
                None
            }
        };
        self.told_bytes = told_bytes;
        value
    }

    fn entries(&mut self, members: Vec<(String, Node)>, element: Typed<'s>) -> Value {
        let mut object = Map::new();
        for (key, node) in members {
            let length = self.path.len();
            push_member(&mut self.path, &key);
            if object.contains_key(&key) {
                self.complain("duplicate");
            }
            let value = self.value(node, element).unwrap_or_else(|| zero(element));
            object.insert(key, value);
            self.path.truncate(length);
        }
        Value::Object(object)
    }

    fn items(&mut self, items: Vec<Node>, element: Typed<'s>) -> Value {
        let mut array = Vec::with_capacity(items.len());
        for (at, node) in items.into_iter().enumerate() {
            let length = self.path.len();
            write!(self.path, "[{at}]").expect("writing to a string");
            array.push(self.value(node, element).unwrap_or_else(|| zero(element)));
            self.path.truncate(length);
        }
        Value::Array(array)
    }

    fn complain(&mut self, what: &str) {
        if self.strict.len() == limits::COMPLAINTS || self.told_bytes > limits::TOLD_BYTES {
            return;
        }
        self.told_bytes += self.path.len();
        let complaint = format!("{what} field {:?}", self.path);
        if !self.strict.contains(&complaint) {
            self.strict.push(complaint);
        }
    }

    fn refuse(&mut self, refusal: Refusal) {
        match refusal {
            Refusal::Mismatch { what, go_type } => self.type_error(&what, go_type),
            Refusal::Text(text) => {
                self.error.get_or_insert(text);
            }
        }
    }

    fn type_error(&mut self, what: &str, go_type: &str) {
        if self.error.is_some() {
            return;
        }
        let place = match self.fields.is_empty() {
            true => "value".to_owned(),
            false => format!("struct field {}.{}", self.owner, self.fields.join(".")),
        };
        self.error.get_or_insert(format!("json: cannot unmarshal {what} into Go {place} of type {go_type}"));
    }
}

/// What `null` is inside a list or a map.
fn zero(ty: Typed<'_>) -> Value {
    match ty.ty {
        Type::Scalar(kind) => scalar::zero(kind),
        Type::Struct(_) | Type::Map(_) => Value::Object(Map::new()),
        Type::List(_) => Value::Array(Vec::new()),
        Type::Any => Value::Null,
    }
}
