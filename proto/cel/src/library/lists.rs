//! Lists and sets.

use std::cmp::Ordering;

use super::super::cost::Meter;
use super::super::error::{EvalError, failed, no_such_overload};
use super::super::limits;
use super::super::value::{List, Value};
use super::compare::{contains, equal, order};
use super::{Native, Outcome, operators, strings};

pub fn find(name: &str) -> Option<Native> {
    Some(match name {
        "isSorted" => |args, _| {
            let mut former: Option<Value<'_>> = None;
            for item in items(args)?.iter() {
                let item = item?;
                if let Some(former) = former
                    && after(&former, &item)? == Some(Ordering::Greater)
                {
                    return Ok(Value::Bool(false));
                }
                former = Some(item);
            }
            Ok(Value::Bool(true))
        },
        "sum" => |args, meter| {
            let plus = operators::find("_+_").ok_or_else(no_such_overload)?;
            let mut total = None;
            for item in items(args)?.iter() {
                let item = item?;
                total = Some(match total {
                    None => item,
                    Some(total) => plus(&[total, item], meter)?,
                });
            }
            Ok(total.unwrap_or(Value::Int(0)))
        },
        "min" => |args, _| best(args, "min", Ordering::Less),
        "max" => |args, _| best(args, "max", Ordering::Greater),
        "indexOf" => |args, meter| match args {
            [Value::String(text), Value::String(other)] => strings::index_of(text, other, 0, meter),
            [Value::String(text), Value::String(other), Value::Int(offset)] => {
                strings::index_of(text, other, *offset, meter)
            }
            [Value::List(list), wanted] => position(list, 0..list.len(), wanted, meter),
            _ => Err(no_such_overload()),
        },
        "lastIndexOf" => |args, meter| match args {
            [Value::String(text), Value::String(other)] => strings::last_index_of(text, other, None, meter),
            [Value::String(text), Value::String(other), Value::Int(offset)] => {
                strings::last_index_of(text, other, Some(*offset), meter)
            }
            [Value::List(list), wanted] => position(list, (0..list.len()).rev(), wanted, meter),
            _ => Err(no_such_overload()),
        },
        "slice" => |args, meter| match args {
            [Value::List(list), Value::Int(start), Value::Int(end)] => slice(list, *start, *end, meter),
            _ => Err(no_such_overload()),
        },
        "flatten" => |args, meter| {
            let (list, depth) = match args {
                [Value::List(list)] => (list, 1),
                [Value::List(list), Value::Int(depth)] => (list, *depth),
                _ => return Err(no_such_overload()),
            };
            if depth < 0 {
                return Err(failed("level must be non-negative"));
            }
            let mut flat = Vec::new();
            flatten(list, depth, &mut flat, meter)?;
            Ok(Value::list(flat))
        },
        "reverse" => |args, meter| {
            let mut items = collect(items(args)?, meter)?;
            items.reverse();
            Ok(Value::list(items))
        },
        "distinct" => |args, meter| {
            let mut unique: Vec<Value<'_>> = Vec::new();
            'items: for item in collect(items(args)?, meter)? {
                for known in &unique {
                    if equal(known, &item, meter)? {
                        continue 'items;
                    }
                }
                unique.push(item);
            }
            Ok(Value::list(unique))
        },
        "sort" => |args, meter| sort(items(args)?, items(args)?, meter),
        "@sortByAssociatedKeys" => |args, meter| match args {
            [Value::List(list), Value::List(keys)] => sort(list, keys, meter),
            _ => Err(no_such_overload()),
        },
        "lists.range" => |args, meter| match args {
            [Value::Int(count)] => {
                let count = u64::try_from(*count)
                    .map_err(|_| failed(format!("lists.range: size must be non-negative, got {count}")))?;
                meter.allocate(count.saturating_mul(size_of::<Value<'_>>() as u64))?;
                Ok(Value::list((0..count as i64).map(Value::Int).collect()))
            }
            _ => Err(no_such_overload()),
        },
        "sets.contains" => |args, meter| match args {
            [Value::List(list), Value::List(wanted)] => Ok(Value::Bool(has_all(list, wanted, meter)?)),
            _ => Err(no_such_overload()),
        },
        "sets.equivalent" => |args, meter| match args {
            [Value::List(left), Value::List(right)] => {
                Ok(Value::Bool(has_all(left, right, meter)? && has_all(right, left, meter)?))
            }
            _ => Err(no_such_overload()),
        },
        "sets.intersects" => |args, meter| match args {
            [Value::List(left), Value::List(right)] => {
                for item in left.iter() {
                    if contains(right, &item?, meter)? {
                        return Ok(Value::Bool(true));
                    }
                }
                Ok(Value::Bool(false))
            }
            _ => Err(no_such_overload()),
        },
        _ => return None,
    })
}

fn items<'s, 'a>(args: &'s [Value<'a>]) -> Result<&'s List<'a>, EvalError> {
    if let [Value::List(list)] = args { Ok(list) } else { Err(no_such_overload()) }
}

fn collect<'a>(list: &List<'a>, meter: &mut Meter) -> Result<Vec<Value<'a>>, EvalError> {
    meter.work(list.len() as u64)?;
    meter.allocate((list.len() * size_of::<Value<'_>>()) as u64)?;
    list.iter().collect()
}

fn has_all<'a>(list: &List<'a>, wanted: &List<'a>, meter: &mut Meter) -> Result<bool, EvalError> {
    for item in wanted.iter() {
        if !contains(list, &item?, meter)? {
            return Ok(false);
        }
    }
    Ok(true)
}

/// The order of two items; None if each has one, but not with the other.
fn after<'a>(left: &Value<'a>, right: &Value<'a>) -> Result<Option<Ordering>, EvalError> {
    let has_order = |value: &Value<'a>| matches!(value, Value::Double(_)) || order(value, value).is_some();
    if has_order(left) && has_order(right) { Ok(order(left, right)) } else { Err(no_such_overload()) }
}

fn best<'a>(args: &[Value<'a>], name: &str, wanted: Ordering) -> Outcome<'a> {
    let mut best: Option<Value<'a>> = None;
    for item in items(args)?.iter() {
        let item = item?;
        let better =
            best.as_ref().map_or(Ok(true), |best| after(&item, best).map(|order| order == Some(wanted)))?;
        if better {
            best = Some(item);
        }
    }
    best.ok_or_else(|| failed(format!("{name} called on empty list")))
}

fn position<'a>(
    list: &List<'a>,
    places: impl Iterator<Item = usize>,
    wanted: &Value<'a>,
    meter: &mut Meter,
) -> Outcome<'a> {
    for place in places {
        if let Some(item) = list.get(place)
            && equal(&item?, wanted, meter)?
        {
            return Ok(Value::Int(place as i64));
        }
    }
    Ok(Value::Int(-1))
}

fn slice<'a>(list: &List<'a>, start: i64, end: i64, meter: &mut Meter) -> Outcome<'a> {
    let problem = if start < 0 || end < 0 {
        "negative indexes not supported".to_owned()
    } else if start > end {
        "start index must be less than or equal to end index".to_owned()
    } else if end as u64 > list.len() as u64 {
        format!("list is length {}", list.len())
    } else {
        meter.allocate((end - start) as u64 * size_of::<Value<'_>>() as u64)?;
        let items = (start as usize..end as usize).filter_map(|index| list.get(index));
        return Ok(Value::list(items.collect::<Result<_, _>>()?));
    };
    Err(failed(format!("cannot slice({start}, {end}), {problem}")))
}

fn flatten<'a>(
    list: &List<'a>,
    depth: i64,
    flat: &mut Vec<Value<'a>>,
    meter: &mut Meter,
) -> Result<(), EvalError> {
    for item in list.iter() {
        meter.work(1)?;
        match item? {
            Value::List(inner) if depth > 0 => flatten(&inner, depth - 1, flat, meter)?,
            item => {
                meter.allocate(size_of::<Value<'_>>() as u64)?;
                flat.push(item);
            }
        }
    }
    Ok(())
}

/// The items in the order of their keys.
fn sort<'a>(list: &List<'a>, keys: &List<'a>, meter: &mut Meter) -> Outcome<'a> {
    let (items, keys) = (collect(list, meter)?, collect(keys, meter)?);
    if items.len() != keys.len() {
        let sizes = format!("{} and {} elements respectively", items.len(), keys.len());
        return Err(failed(format!(
            "@sortByAssociatedKeys() expected a list of the same size as the associated keys list, but got {sizes}"
        )));
    }
    if let Some(first) = keys.first() {
        if order(first, first).is_none() {
            return Err(failed("list elements must be comparable"));
        }
        if keys.iter().any(|key| key.type_name() != first.type_name() || order(first, key).is_none()) {
            return Err(failed("list elements must have the same type"));
        }
    }
    // Each key is compared about log n times, and all keys can be one long text.
    let rounds = u64::from(keys.len().max(1).ilog2());
    let bytes: u64 = keys.iter().map(Value::text_bytes).sum();
    meter.work(rounds * (keys.len() as u64 / 4 + bytes / limits::BYTES_PER_STEP))?;
    let mut pairs: Vec<_> = keys.into_iter().zip(items).collect();
    pairs.sort_by(|(left, _), (right, _)| order(left, right).unwrap_or(Ordering::Equal));
    Ok(Value::list(pairs.into_iter().map(|(_, item)| item).collect()))
}
