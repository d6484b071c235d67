//! Quantities: `quantity('1.5Gi').isLessThan(quantity('2Gi'))`.

use balsa_machinery::Quantity;

use super::super::error::{failed, no_such_overload};
use super::super::value::Value;
use super::{Native, Opaque, Outcome, semver};

pub fn find(name: &str) -> Option<Native> {
    Some(match name {
        "quantity" => |args, _| match args {
            [Value::String(text)] => {
                Quantity::parse(text).map(made).map_err(|error| failed(error.to_string()))
            }
            _ => Err(no_such_overload()),
        },
        "isQuantity" => |args, _| match args {
            [Value::String(text)] => Ok(Value::Bool(Quantity::parse(text).is_ok())),
            _ => Err(no_such_overload()),
        },
        "sign" => |args, _| one(args, |quantity| Value::Int(quantity.cmp(&Quantity::ZERO) as i64)),
        "asApproximateFloat" => |args, _| one(args, |quantity| Value::Double(quantity.as_f64())),
        "isInteger" => |args, _| one(args, |quantity| Value::Bool(quantity.whole().is_some())),
        "asInteger" => |args, _| match args {
            [Value::Opaque(Opaque::Quantity(quantity))] => {
                quantity.whole().map(Value::Int).ok_or_else(|| failed("cannot convert value to integer"))
            }
            _ => Err(no_such_overload()),
        },
        "add" => |args, _| two(args, |left, right| left + right),
        "sub" => |args, _| two(args, |left, right| left - right),
        "compareTo" => |args, _| Ok(Value::Int(order(args)? as i64)),
        "isGreaterThan" => |args, _| Ok(Value::Bool(order(args)?.is_gt())),
        "isLessThan" => |args, _| Ok(Value::Bool(order(args)?.is_lt())),
        _ => return None,
    })
}

fn made<'a>(quantity: Quantity) -> Value<'a> {
    Value::Opaque(Opaque::Quantity(quantity))
}

fn one<'a>(args: &[Value<'a>], answer: fn(&Quantity) -> Value<'a>) -> Outcome<'a> {
    if let [Value::Opaque(Opaque::Quantity(quantity))] = args {
        Ok(answer(quantity))
    } else {
        Err(no_such_overload())
    }
}

fn two<'a>(args: &[Value<'a>], combine: fn(Quantity, Quantity) -> Quantity) -> Outcome<'a> {
    match args {
        [Value::Opaque(Opaque::Quantity(left)), Value::Opaque(Opaque::Quantity(right))] => {
            Ok(made(combine(*left, *right)))
        }
        [Value::Opaque(Opaque::Quantity(left)), Value::Int(right)] => {
            Ok(made(combine(*left, Quantity::from_units(*right))))
        }
        _ => Err(no_such_overload()),
    }
}

/// Quantities and versions share the names of these functions.
fn order(args: &[Value<'_>]) -> Result<std::cmp::Ordering, super::EvalError> {
    match args {
        [Value::Opaque(Opaque::Quantity(left)), Value::Opaque(Opaque::Quantity(right))] => {
            Ok(left.cmp(right))
        }
        _ => semver::order(args).ok_or_else(no_such_overload),
    }
}
