//! Arithmetic, comparison and membership.

use std::cmp::Ordering;
use std::sync::Arc;

use super::super::cost::Meter;
use super::super::error::{EvalError, failed, no_such_overload};
use super::super::shape::ListKind;
use super::super::value::{Items, Key, List, Text, Value, chars};
use super::compare::{contains, equal, order};
use super::index::Index;
use super::{Native, Outcome, time};

pub fn find(name: &str) -> Option<Native> {
    Some(match name {
        "_+_" => add,
        "_-_" => |args, _| match args {
            [Value::Int(left), Value::Int(right)] => {
                left.checked_sub(*right).map(Value::Int).ok_or_else(|| failed("integer overflow"))
            }
            [Value::Uint(left), Value::Uint(right)] => {
                left.checked_sub(*right).map(Value::Uint).ok_or_else(|| failed("unsigned integer overflow"))
            }
            [Value::Double(left), Value::Double(right)] => Ok(Value::Double(left - right)),
            [left, right] => time::subtract(left, right),
            _ => Err(no_such_overload()),
        },
        "_*_" => |args, _| match args {
            [Value::Int(left), Value::Int(right)] => {
                left.checked_mul(*right).map(Value::Int).ok_or_else(|| failed("integer overflow"))
            }
            [Value::Uint(left), Value::Uint(right)] => {
                left.checked_mul(*right).map(Value::Uint).ok_or_else(|| failed("unsigned integer overflow"))
            }
            [Value::Double(left), Value::Double(right)] => Ok(Value::Double(left * right)),
            _ => Err(no_such_overload()),
        },
        "_/_" => |args, _| match args {
            [Value::Int(_), Value::Int(0)] | [Value::Uint(_), Value::Uint(0)] => {
                Err(failed("division by zero"))
            }
            [Value::Int(left), Value::Int(right)] => {
                left.checked_div(*right).map(Value::Int).ok_or_else(|| failed("integer overflow"))
            }
            [Value::Uint(left), Value::Uint(right)] => Ok(Value::Uint(left / right)),
            [Value::Double(left), Value::Double(right)] => Ok(Value::Double(left / right)),
            _ => Err(no_such_overload()),
        },
        "_%_" => |args, _| match args {
            [Value::Int(_), Value::Int(0)] | [Value::Uint(_), Value::Uint(0)] => {
                Err(failed("modulus by zero"))
            }
            [Value::Int(left), Value::Int(right)] => {
                left.checked_rem(*right).map(Value::Int).ok_or_else(|| failed("integer overflow"))
            }
            [Value::Uint(left), Value::Uint(right)] => Ok(Value::Uint(left % right)),
            _ => Err(no_such_overload()),
        },
        "-_" => |args, _| match args {
            [Value::Int(int)] => int.checked_neg().map(Value::Int).ok_or_else(|| failed("integer overflow")),
            [Value::Double(double)] => Ok(Value::Double(-double)),
            _ => Err(no_such_overload()),
        },
        "!_" => |args, _| match args {
            [Value::Bool(bool)] => Ok(Value::Bool(!bool)),
            _ => Err(no_such_overload()),
        },
        "@not_strictly_false" => |args, _| Ok(Value::Bool(!matches!(args, [Value::Bool(false)]))),
        "_==_" => |args, meter| match args {
            [left, right] => Ok(Value::Bool(equal(left, right, meter)?)),
            _ => Err(no_such_overload()),
        },
        "_!=_" => |args, meter| match args {
            [left, right] => Ok(Value::Bool(!equal(left, right, meter)?)),
            _ => Err(no_such_overload()),
        },
        "_<_" => |args, meter| ordered(args, meter, Ordering::is_lt),
        "_<=_" => |args, meter| ordered(args, meter, Ordering::is_le),
        "_>_" => |args, meter| ordered(args, meter, Ordering::is_gt),
        "_>=_" => |args, meter| ordered(args, meter, Ordering::is_ge),
        "@in" => |args, meter| match args {
            [wanted, Value::List(list)] => Ok(Value::Bool(contains(list, wanted, meter)?)),
            [wanted, Value::Map(_)] if Key::of(wanted).is_none() => Ok(Value::Bool(false)),
            [wanted, map @ Value::Map(_)] => Ok(Value::Bool(follow(map, wanted)?.is_some())),
            _ => Err(no_such_overload()),
        },
        "_[_]" => |args, _| match args {
            [value, key] => follow(value, key)?.ok_or_else(|| missing(value, key)),
            _ => Err(no_such_overload()),
        },
        "size" => |args, _| match args {
            [Value::String(text)] => Ok(Value::Int(chars(text) as i64)),
            [value @ (Value::Bytes(_) | Value::List(_) | Value::Map(_))] => {
                Ok(Value::Int(value.size() as i64))
            }
            _ => Err(no_such_overload()),
        },
        _ => return None,
    })
}

fn ordered<'a>(args: &[Value<'a>], meter: &mut Meter, wanted: fn(Ordering) -> bool) -> Outcome<'a> {
    let [left, right] = args else { return Err(no_such_overload()) };
    if let (Value::String(left), Value::String(right)) = (left, right) {
        meter.work(left.len().min(right.len()) as u64 / 64)?;
    }
    match order(left, right) {
        Some(order) => Ok(Value::Bool(wanted(order))),
        None if matches!((left, right), (Value::Double(_), _) | (_, Value::Double(_))) => {
            Err(failed("NaN values cannot be ordered"))
        }
        None => Err(no_such_overload()),
    }
}

fn add<'a>(args: &[Value<'a>], meter: &mut Meter) -> Outcome<'a> {
    match args {
        [Value::Int(left), Value::Int(right)] => {
            left.checked_add(*right).map(Value::Int).ok_or_else(|| failed("integer overflow"))
        }
        [Value::Uint(left), Value::Uint(right)] => {
            left.checked_add(*right).map(Value::Uint).ok_or_else(|| failed("unsigned integer overflow"))
        }
        [Value::Double(left), Value::Double(right)] => Ok(Value::Double(left + right)),
        [Value::String(left), Value::String(right)] => {
            meter.allocate((left.len() + right.len()) as u64)?;
            Ok(Value::String(Text::Owned([&**left, &**right].concat().into())))
        }
        [Value::Bytes(left), Value::Bytes(right)] => {
            meter.allocate((left.len() + right.len()) as u64)?;
            Ok(Value::Bytes([&**left, &**right].concat().into()))
        }
        [Value::List(left), Value::List(right)] => join(left, right, meter),
        [left, right] => time::add(left, right),
        _ => Err(no_such_overload()),
    }
}

/// Lists with a type keep what it promises: a set takes only new items, and a list of type map replaces those with the same keys.
fn join<'a>(left: &List<'a>, right: &List<'a>, meter: &mut Meter) -> Outcome<'a> {
    let size = left.len() + right.len();
    meter.work(size as u64)?;
    meter.allocate((size * size_of::<Value<'_>>()) as u64)?;
    let mut joined = List {
        items: Items::Values(Arc::default()),
        kind: left.kind,
        depth: left.depth.max(right.depth).max(1),
    };
    let mut values = Vec::with_capacity(size);
    for item in left.iter() {
        values.push(item?);
    }
    let index = Index::of(left, meter)?;
    for item in right.iter() {
        let item = item?;
        match index.as_ref().map_or(Ok(None), |index| index.find(&item, meter))? {
            Some(_) if *left.kind == ListKind::Set => {}
            Some((at, _)) => values[at] = item,
            None => values.push(item),
        }
    }
    joined.items = Items::Values(Arc::new(values));
    Ok(Value::List(joined))
}

/// `value.key` or `value[key]`; None if it is not there.
pub fn follow<'a>(value: &Value<'a>, key: &Value<'a>) -> Result<Option<Value<'a>>, EvalError> {
    match value {
        Value::Map(map) => map.get(&Key::of(key).ok_or_else(no_such_overload)?).transpose(),
        Value::Message(message) => Ok(Key::of(key).and_then(|key| message.fields.get(&key).cloned())),
        Value::List(list) => {
            let index = match key {
                Value::Int(index) => i128::from(*index),
                Value::Uint(index) => i128::from(*index),
                Value::Double(index) if index.fract() == 0.0 => *index as i128,
                Value::Double(index) => {
                    return Err(failed(format!("unsupported index value {index} in list")));
                }
                other => {
                    return Err(failed(format!("unsupported index type '{}' in list", other.type_name())));
                }
            };
            usize::try_from(index).ok().and_then(|index| list.get(index)).transpose()
        }
        _ => Ok(None),
    }
}

pub fn missing(value: &Value<'_>, key: &Value<'_>) -> EvalError {
    let what = if matches!(value, Value::List(_)) { "index out of bounds" } else { "no such key" };
    failed(format!("{what}: {}", show(key)))
}

/// A key or index as errors print it.
pub fn show(key: &Value<'_>) -> String {
    match key {
        Value::Bool(bool) => bool.to_string(),
        Value::Int(int) => int.to_string(),
        Value::Uint(uint) => uint.to_string(),
        Value::Double(double) => double.to_string(),
        Value::String(text) => text.to_string(),
        other => other.type_name().to_owned(),
    }
}
