//! Equality and order.

use std::cmp::Ordering;

use super::super::cost::Meter;
use super::super::error::EvalError;
use super::super::value::{List, Map, Value};
use super::Opaque;
use super::index::Index;

/// Whether two values are equal. Numbers are compared across types; values of other types differ.
pub fn equal<'a>(left: &Value<'a>, right: &Value<'a>, meter: &mut Meter) -> Result<bool, EvalError> {
    meter.work(1)?;
    Ok(match (left, right) {
        (Value::Null, Value::Null) => true,
        (Value::Bool(left), Value::Bool(right)) => left == right,
        (Value::String(left), Value::String(right)) => {
            meter.work(left.len().min(right.len()) as u64 / 64)?;
            **left == **right
        }
        (Value::Bytes(left), Value::Bytes(right)) => {
            meter.work(left.len().max(right.len()) as u64 / 64)?;
            left == right
        }
        (Value::Duration(left), Value::Duration(right)) => left == right,
        (Value::Timestamp(left), Value::Timestamp(right)) => left == right,
        (Value::Type(left), Value::Type(right)) => left == right,
        (Value::List(left), Value::List(right)) => lists(left, right, meter)?,
        (Value::Map(left), Value::Map(right)) => maps(left, right, meter)?,
        (Value::Message(left), Value::Message(right)) => {
            left.name == right.name && maps(&left.as_map(), &right.as_map(), meter)?
        }
        (Value::Optional(None), Value::Optional(None)) => true,
        (Value::Optional(Some(left)), Value::Optional(Some(right))) => equal(left, right, meter)?,
        (Value::Opaque(left), Value::Opaque(right)) => opaques(left, right),
        _ => numbers(left, right) == Some(Ordering::Equal),
    })
}

fn lists<'a>(left: &List<'a>, right: &List<'a>, meter: &mut Meter) -> Result<bool, EvalError> {
    if left.len() != right.len() {
        return Ok(false);
    }
    let index = Index::of(left, meter)?;
    for (at, item) in right.iter().enumerate() {
        let item = item?;
        let own = match &index {
            Some(index) => index.find(&item, meter)?.map(|(_, own)| own),
            None => left.get(at).transpose()?,
        };
        let same = own.map_or(Ok(false), |own| equal(&own, &item, meter))?;
        if !same {
            return Ok(false);
        }
    }
    Ok(true)
}

pub fn contains<'a>(list: &List<'a>, wanted: &Value<'a>, meter: &mut Meter) -> Result<bool, EvalError> {
    for item in list.iter() {
        if equal(&item?, wanted, meter)? {
            return Ok(true);
        }
    }
    Ok(false)
}

fn maps<'a>(left: &Map<'a>, right: &Map<'a>, meter: &mut Meter) -> Result<bool, EvalError> {
    if left.len() != right.len() {
        return Ok(false);
    }
    meter.work(left.len() as u64 / 4)?;
    for key in left.keys() {
        meter.read(&key.clone().value())?;
        let same = match (left.get(&key).transpose()?, right.get(&key).transpose()?) {
            (Some(left), Some(right)) => equal(&left, &right, meter)?,
            (left, right) => left.is_none() && right.is_none(),
        };
        if !same {
            return Ok(false);
        }
    }
    Ok(true)
}

fn opaques(left: &Opaque, right: &Opaque) -> bool {
    match (left, right) {
        (Opaque::Quantity(left), Opaque::Quantity(right)) => left == right,
        (Opaque::Ip(left), Opaque::Ip(right)) => left == right,
        (Opaque::Cidr(left), Opaque::Cidr(right)) => left == right,
        (Opaque::Url(left), Opaque::Url(right)) => left == right,
        (Opaque::Semver(left), Opaque::Semver(right)) => left.cmp_precedence(right) == Ordering::Equal,
        (Opaque::Format(left), Opaque::Format(right)) => left.name == right.name,
        _ => false,
    }
}

/// The order of two values of one kind; None if they have none.
pub fn order(left: &Value<'_>, right: &Value<'_>) -> Option<Ordering> {
    match (left, right) {
        (Value::Bool(left), Value::Bool(right)) => Some(left.cmp(right)),
        (Value::String(left), Value::String(right)) => Some((**left).cmp(&**right)),
        (Value::Bytes(left), Value::Bytes(right)) => Some(left.cmp(right)),
        (Value::Duration(left), Value::Duration(right)) => Some(left.cmp(right)),
        (Value::Timestamp(left), Value::Timestamp(right)) => Some(left.cmp(right)),
        _ => numbers(left, right),
    }
}

pub fn numbers(left: &Value<'_>, right: &Value<'_>) -> Option<Ordering> {
    match (left, right) {
        (Value::Double(left), Value::Double(right)) => left.partial_cmp(right),
        (Value::Double(left), right) => with_double(whole(right)?, *left).map(Ordering::reverse),
        (left, Value::Double(right)) => with_double(whole(left)?, *right),
        (left, right) => Some(whole(left)?.cmp(&whole(right)?)),
    }
}

fn whole(value: &Value<'_>) -> Option<i128> {
    match value {
        Value::Int(int) => Some(i128::from(*int)),
        Value::Uint(uint) => Some(i128::from(*uint)),
        _ => None,
    }
}

/// Exact, also where a float would round the whole number.
fn with_double(whole: i128, double: f64) -> Option<Ordering> {
    if double.is_nan() {
        return None;
    }
    let floor = double.floor();
    Some(whole.cmp(&(floor as i128)).then(if double > floor { Ordering::Less } else { Ordering::Equal }))
}
