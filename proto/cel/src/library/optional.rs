//! Optional values.

use super::super::error::{failed, no_such_overload};
use super::super::value::Value;
use super::Native;

pub fn find(name: &str) -> Option<Native> {
    Some(match name {
        "optional.of" => |args, _| args.first().cloned().map(Value::optional).ok_or_else(no_such_overload),
        "optional.ofNonZeroValue" => |args, _| match args {
            [value] if is_zero(value) => Ok(Value::Optional(None)),
            [value] => Ok(Value::optional(value.clone())),
            _ => Err(no_such_overload()),
        },
        "optional.none" => |_, _| Ok(Value::Optional(None)),
        "hasValue" => |args, _| match args {
            [Value::Optional(value)] => Ok(Value::Bool(value.is_some())),
            _ => Err(no_such_overload()),
        },
        "value" => |args, _| match args {
            [Value::Optional(Some(value))] => Ok(Value::clone(value)),
            [Value::Optional(None)] => Err(failed("optional.none() dereference")),
            _ => Err(no_such_overload()),
        },
        "first" => |args, _| match args {
            [Value::List(list)] => {
                list.get(0).transpose().map(|item| item.map_or(Value::Optional(None), Value::optional))
            }
            _ => Err(no_such_overload()),
        },
        "last" => |args, _| match args {
            [Value::List(list)] => {
                let last = list.len().checked_sub(1).and_then(|last| list.get(last));
                last.transpose().map(|item| item.map_or(Value::Optional(None), Value::optional))
            }
            _ => Err(no_such_overload()),
        },
        "optional.unwrap" | "unwrapOpt" => |args, meter| match args {
            [Value::List(list)] => {
                meter.allocate((list.len() * size_of::<Value<'_>>()) as u64)?;
                let mut values = Vec::new();
                for item in list.iter() {
                    match item? {
                        Value::Optional(inner) => values.extend(inner.map(|inner| Value::clone(&inner))),
                        _ => return Err(no_such_overload()),
                    }
                }
                Ok(Value::list(values))
            }
            _ => Err(no_such_overload()),
        },
        _ => return None,
    })
}

fn is_zero(value: &Value<'_>) -> bool {
    match value {
        Value::Null | Value::Optional(None) => true,
        Value::Bool(bool) => !bool,
        Value::Int(int) => *int == 0,
        Value::Uint(uint) => *uint == 0,
        Value::Double(double) => *double == 0.0,
        Value::String(_) | Value::Bytes(_) | Value::List(_) | Value::Map(_) => value.size() == 0,
        Value::Message(message) => message.fields.is_empty(),
        Value::Duration(nanos) => *nanos == 0,
        Value::Optional(Some(_)) | Value::Timestamp(_) | Value::Type(_) | Value::Opaque(_) => false,
    }
}
