//! Finds the items of a list of type set or map by a hash, so that comparing and joining two such lists is linear.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use super::super::cost::Meter;
use super::super::error::EvalError;
use super::super::shape::ListKind;
use super::super::value::{Key, List, Text, Value};
use super::compare::equal;

pub struct Index<'l, 'a> {
    list: &'l List<'a>,
    /// The positions of the items, by the hash of their identity.
    positions: HashMap<u64, Vec<usize>>,
}

impl<'l, 'a> Index<'l, 'a> {
    /// None for an atomic list, whose items have no identity.
    pub fn of(list: &'l List<'a>, meter: &mut Meter) -> Result<Option<Index<'l, 'a>>, EvalError> {
        if *list.kind == ListKind::Atomic {
            return Ok(None);
        }
        let mut positions: HashMap<u64, Vec<usize>> = HashMap::new();
        for (at, item) in list.iter().enumerate() {
            positions.entry(hash(&identity(list.kind, &item?)?, meter)?).or_default().push(at);
        }
        Ok(Some(Index { list, positions }))
    }

    /// The first item that equals `other` (in a set) or has its keys (in a map), and its position.
    pub fn find(
        &self,
        other: &Value<'a>,
        meter: &mut Meter,
    ) -> Result<Option<(usize, Value<'a>)>, EvalError> {
        let wanted = identity(self.list.kind, other)?;
        for at in self.positions.get(&hash(&wanted, meter)?).into_iter().flatten() {
            if let Some(item) = self.list.get(*at).transpose()?
                && equal(&identity(self.list.kind, &item)?, &wanted, meter)?
            {
                return Ok(Some((*at, item)));
            }
        }
        Ok(None)
    }
}

/// The item itself, or the list of its keys, each as an optional.
fn identity<'a>(kind: &'a ListKind, item: &Value<'a>) -> Result<Value<'a>, EvalError> {
    let (ListKind::Map(keys), Value::Map(members)) = (kind, item) else { return Ok(item.clone()) };
    let key = |name: &'a String| {
        let value = members.get(&Key::String(Text::Borrowed(name))).transpose()?;
        Ok(value.map_or(Value::Optional(None), Value::optional))
    };
    Ok(Value::list(keys.iter().map(key).collect::<Result<_, EvalError>>()?))
}

/// Equal values have equal hashes, whatever the types of their numbers and the order of their items.
fn hash(value: &Value<'_>, meter: &mut Meter) -> Result<u64, EvalError> {
    meter.work(1)?;
    meter.read(value)?;
    let mut hasher = DefaultHasher::new();
    match value {
        Value::Bool(bool) => bool.hash(&mut hasher),
        Value::Int(int) | Value::Duration(int) => (*int as f64).to_bits().hash(&mut hasher),
        Value::Uint(uint) => (*uint as f64).to_bits().hash(&mut hasher),
        // Adding zero turns -0.0 into 0.0.
        Value::Double(double) => (double + 0.0).to_bits().hash(&mut hasher),
        Value::String(text) => text.hash(&mut hasher),
        Value::Bytes(bytes) => bytes.hash(&mut hasher),
        Value::Timestamp(time) => time.hash(&mut hasher),
        Value::Optional(Some(inner)) => hash(inner, meter)?.hash(&mut hasher),
        Value::List(list) => {
            let mut sum = 0_u64;
            for item in list.iter() {
                sum = sum.wrapping_add(hash(&item?, meter)?);
            }
            sum.hash(&mut hasher);
        }
        Value::Map(map) => {
            let mut sum = 0_u64;
            for key in map.keys() {
                let Some(member) = map.get(&key).transpose()? else { continue };
                sum = sum.wrapping_add(hash(&key.value(), meter)?.rotate_left(1) ^ hash(&member, meter)?);
            }
            sum.hash(&mut hasher);
        }
        Value::Null | Value::Message(_) | Value::Optional(None) | Value::Type(_) | Value::Opaque(_) => {}
    }
    Ok(hasher.finish())
}
