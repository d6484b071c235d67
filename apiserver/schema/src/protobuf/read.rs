//! A message to the JSON that it stands for.

use serde_json::{Map, Value, json};

use super::special::special;
use super::table::{self, Field, Message, Shape, Type};
use super::wire::{Fields, Wire, varint};

/// Messages nest as deep as object schemas do; more is an attack.
const MAX_DEPTH: usize = 64;

/// None if the bytes are no such message.
pub(super) fn message_value(message: &Message, bytes: &[u8], depth: usize) -> Option<Value> {
    if depth > MAX_DEPTH {
        return None;
    }
    let mut members = Map::new();
    for read in Fields(bytes) {
        let (number, wire) = read?;
        // Fields of newer levels are dropped, like unknown ones of JSON.
        let Some(field) = message.field(number) else { continue };
        take_field(field, wire, &mut members, depth)?;
    }
    if message.is_list {
        return Some(members.remove("items").unwrap_or_else(|| json!([])));
    }
    Some(Value::Object(members))
}

fn take_field(field: &Field, wire: Wire<'_>, members: &mut Map<String, Value>, depth: usize) -> Option<()> {
    match field.shape {
        Shape::One => {
            let value = value_of(field.ty, wire, depth)?;
            match value {
                Value::Object(inner) if field.is_inline => members.extend(inner),
                value if field.is_pointer || field.is_always_written || !is_empty(&value) => {
                    members.insert(field.name.to_owned(), value);
                }
                _ => {}
            }
        }
        Shape::List => {
            let list = members.entry(field.name).or_insert_with(|| json!([])).as_array_mut()?;
            match wire {
                Wire::Bytes(packed) if field.ty == Type::Int => {
                    let mut rest = packed;
                    while !rest.is_empty() {
                        list.push(json!(varint(&mut rest)? as i64));
                    }
                }
                wire => list.push(value_of(field.ty, wire, depth)?),
            }
        }
        Shape::Map => {
            let (mut key, mut value) = (String::new(), None);
            for read in Fields(wire.bytes()?) {
                match read? {
                    (1, wire) => key = String::from_utf8(wire.bytes()?.to_vec()).ok()?,
                    (2, wire) => value = Some(value_of(field.ty, wire, depth)?),
                    _ => {}
                }
            }
            let map = members.entry(field.name).or_insert_with(|| json!({})).as_object_mut()?;
            map.insert(key, value.or_else(|| zero(field.ty, depth))?);
        }
    }
    Some(())
}

/// The value of a map entry that has only a key.
fn zero(ty: Type, depth: usize) -> Option<Value> {
    let is_number = matches!(ty, Type::Bool | Type::Int | Type::Double);
    value_of(ty, if is_number { Wire::Number(0) } else { Wire::Bytes(&[]) }, depth)
}

/// Zero values that Go writes although nobody set them. An empty message is one only if it is a time.
fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Bool(flag) => !flag,
        Value::Number(number) => number.as_f64() == Some(0.0),
        Value::String(text) => text.is_empty(),
        Value::Array(list) => list.is_empty(),
        Value::Object(_) => false,
    }
}

fn value_of(ty: Type, wire: Wire<'_>, depth: usize) -> Option<Value> {
    match ty {
        Type::Message(id) => message_value(table::message(id), wire.bytes()?, depth + 1),
        ty => special(ty, wire, depth),
    }
}
