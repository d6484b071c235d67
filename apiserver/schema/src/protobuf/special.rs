//! Values that are no messages of the table: scalars, and the types of Go that write their JSON themselves.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use serde_json::{Value, json};

use super::read::message_value;
use super::table::{Message, Type, schema};
use super::wire::{Fields, Wire, member};

/// None if the bytes are not of the type.
pub(super) fn special(ty: Type, wire: Wire<'_>, depth: usize) -> Option<Value> {
    Some(match ty {
        Type::Text => json!(std::str::from_utf8(wire.bytes()?).ok()?),
        Type::Bytes => json!(STANDARD.encode(wire.bytes()?)),
        Type::Bool => json!(wire.number()? != 0),
        Type::Int => json!(wire.number()? as i64),
        Type::Double => json!(f64::from_bits(wire.number()?)),
        Type::Quantity => member(wire.bytes()?, 1)?.map_or(Value::Null, text),
        Type::Raw => match member(wire.bytes()?, 1)?.map_or(Some(&[][..]), Wire::bytes)? {
            [] => Value::Null,
            raw => serde_json::from_slice(raw).ok()?,
        },
        Type::Time => time(wire.bytes()?, "%Y-%m-%dT%H:%M:%SZ")?,
        Type::MicroTime => time(wire.bytes()?, "%Y-%m-%dT%H:%M:%S%.6fZ")?,
        Type::IntOrString => int_or_string(wire.bytes()?)?,
        Type::SchemaOrBool => schema_or_bool(schema(), wire.bytes()?, depth)?,
        Type::SchemaOrList => {
            schema_or_list(wire.bytes()?, depth, |wire| message_value(schema(), wire.bytes()?, depth + 1))?
        }
        Type::SchemaOrStrings => schema_or_list(wire.bytes()?, depth, |wire| Some(text(wire)))?,
        Type::Message(_) => return None,
    })
}

fn text(wire: Wire<'_>) -> Value {
    wire.bytes().and_then(|bytes| std::str::from_utf8(bytes).ok()).map_or(Value::Null, |text| json!(text))
}

/// A time without members is Go's zero time: unset.
fn time(bytes: &[u8], format: &str) -> Option<Value> {
    let Some(seconds) = member(bytes, 1)? else { return Some(Value::Null) };
    let nanoseconds = member(bytes, 2)?.map_or(Some(0), Wire::number)? as i32;
    let time = Timestamp::new(seconds.number()? as i64, nanoseconds).ok()?;
    Some(json!(time.strftime(format).to_string()))
}

/// `{ type = 1 (0: number, 1: text), intVal = 2, strVal = 3 }`
fn int_or_string(bytes: &[u8]) -> Option<Value> {
    let is_text = member(bytes, 1)?.map_or(Some(0), Wire::number)? == 1;
    if is_text {
        return Some(member(bytes, 3)?.map_or(Value::Null, text));
    }
    Some(json!(member(bytes, 2)?.map_or(Some(0), Wire::number)? as i32))
}

/// `{ allows = 1, schema = 2 }`
fn schema_or_bool(schema: &Message, bytes: &[u8], depth: usize) -> Option<Value> {
    match member(bytes, 2)? {
        Some(wire) => message_value(schema, wire.bytes()?, depth + 1),
        None => Some(json!(member(bytes, 1)?.map_or(Some(0), Wire::number)? != 0)),
    }
}

/// `{ schema = 1, list = 2 }`
fn schema_or_list(bytes: &[u8], depth: usize, element: impl Fn(Wire<'_>) -> Option<Value>) -> Option<Value> {
    let mut list = Vec::new();
    for read in Fields(bytes) {
        if let (2, wire) = read? {
            list.push(element(wire)?);
        }
    }
    match member(bytes, 1)? {
        Some(wire) if list.is_empty() => message_value(schema(), wire.bytes()?, depth + 1),
        _ if list.is_empty() => Some(Value::Null),
        _ => Some(Value::Array(list)),
    }
}
