//! Texts. Positions are code points.

use super::super::cost::Meter;
use super::super::error::{EvalError, failed, no_such_overload};
use super::super::value::{List, Text, Value, chars};
use super::{Native, Outcome, part, text};

pub fn find(name: &str) -> Option<Native> {
    Some(match name {
        "contains" => |args, meter| test(args, meter, |text, other| text.contains(other)),
        "startsWith" => |args, meter| test(args, meter, |text, other| text.starts_with(other)),
        "endsWith" => |args, meter| test(args, meter, |text, other| text.ends_with(other)),
        "charAt" => |args, meter| match args {
            [Value::String(whole), Value::Int(index)] => match place(whole, *index) {
                Some(start) => {
                    part(whole, start..start + whole[start..].chars().next().map_or(0, char::len_utf8), meter)
                }
                None => Err(out_of_range(*index)),
            },
            _ => Err(no_such_overload()),
        },
        "substring" => |args, meter| match args {
            [Value::String(whole), Value::Int(start)] => {
                let from = place(whole, *start).ok_or_else(|| out_of_range(*start))?;
                part(whole, from..whole.len(), meter)
            }
            [Value::String(_), Value::Int(start), Value::Int(end)] if start > end => {
                Err(failed(format!("invalid substring range. start: {start}, end: {end}")))
            }
            [Value::String(whole), Value::Int(start), Value::Int(end)] => {
                let from = place(whole, *start).ok_or_else(|| out_of_range(*start))?;
                let to = place(whole, *end).ok_or_else(|| out_of_range(*end))?;
                part(whole, from..to, meter)
            }
            _ => Err(no_such_overload()),
        },
        "trim" => |args, meter| match args {
            [Value::String(whole)] => {
                let start = whole.len() - whole.trim_start().len();
                part(whole, start..start + whole.trim().len(), meter)
            }
            _ => Err(no_such_overload()),
        },
        "lowerAscii" => |args, meter| match args {
            [Value::String(whole)] => text(whole.to_ascii_lowercase(), meter),
            _ => Err(no_such_overload()),
        },
        "upperAscii" => |args, meter| match args {
            [Value::String(whole)] => text(whole.to_ascii_uppercase(), meter),
            _ => Err(no_such_overload()),
        },
        "replace" => |args, meter| match args {
            [Value::String(whole), Value::String(old), Value::String(new)] => {
                replace(whole, old, new, -1, meter)
            }
            [Value::String(whole), Value::String(old), Value::String(new), Value::Int(most)] => {
                replace(whole, old, new, *most, meter)
            }
            _ => Err(no_such_overload()),
        },
        "split" => |args, meter| match args {
            [Value::String(whole), Value::String(separator)] => split(whole, separator, -1, meter),
            [Value::String(whole), Value::String(separator), Value::Int(most)] => {
                split(whole, separator, *most, meter)
            }
            _ => Err(no_such_overload()),
        },
        "join" => |args, meter| match args {
            [Value::List(list)] => join(list, "", meter),
            [Value::List(list), Value::String(separator)] => join(list, separator, meter),
            _ => Err(no_such_overload()),
        },
        "strings.quote" => |args, meter| match args {
            [Value::String(whole)] => text(quote(whole), meter),
            _ => Err(no_such_overload()),
        },
        _ => return None,
    })
}

fn test<'a>(args: &[Value<'a>], meter: &mut Meter, test: fn(&str, &str) -> bool) -> Outcome<'a> {
    let [Value::String(text), Value::String(other)] = args else { return Err(no_such_overload()) };
    meter.work(text.len() as u64 / 16)?;
    Ok(Value::Bool(test(text, other)))
}

fn out_of_range(index: i64) -> EvalError {
    failed(format!("index out of range: {index}"))
}

/// Where the code point of an index starts; the end counts as a place.
fn place(text: &str, index: i64) -> Option<usize> {
    let index = usize::try_from(index).ok()?;
    if text.is_ascii() {
        return (index <= text.len()).then_some(index);
    }
    text.char_indices().map(|(at, _)| at).chain([text.len()]).nth(index)
}

/// `text.indexOf(other)`, from the code point `offset` on.
pub fn index_of<'a>(text: &str, other: &str, offset: i64, meter: &mut Meter) -> Outcome<'a> {
    if offset < 0 {
        return Err(out_of_range(offset));
    }
    if other.is_empty() {
        return Ok(Value::Int(offset.min(chars(text) as i64)));
    }
    meter.work(text.len() as u64 / 16)?;
    let start = place(text, offset).unwrap_or(text.len());
    let found = text[start..].find(other).map(|at| chars(&text[..start + at]) as i64);
    Ok(Value::Int(found.unwrap_or(-1)))
}

/// The last place of `other` that is not after `offset`.
pub fn last_index_of<'a>(text: &str, other: &str, offset: Option<i64>, meter: &mut Meter) -> Outcome<'a> {
    let length = chars(text) as i64;
    meter.work(text.len() as u64 / 16)?;
    let end = match offset {
        Some(offset) if offset < 0 => return Err(out_of_range(offset)),
        _ if other.is_empty() => return Ok(Value::Int(offset.unwrap_or(length).min(length))),
        Some(offset) if offset >= length => return Ok(Value::Int(-1)),
        Some(offset) => place(text, offset.saturating_add(chars(other) as i64)).unwrap_or(text.len()),
        None => text.len(),
    };
    Ok(Value::Int(text[..end].rfind(other).map_or(-1, |at| chars(&text[..at]) as i64)))
}

fn replace<'a>(whole: &str, old: &str, new: &str, most: i64, meter: &mut Meter) -> Outcome<'a> {
    let most = usize::try_from(most).unwrap_or(usize::MAX);
    meter.work(whole.len() as u64)?;
    let count =
        if old.is_empty() { chars(whole) + 1 } else { whole.matches(old).take(most).count() }.min(most);
    // Checked before it is built: the result can be the square of the input.
    meter.allocate((whole.len() as u64).saturating_add((count as u64).saturating_mul(new.len() as u64)))?;
    Ok(Value::text(whole.replacen(old, new, most)))
}

fn split<'a>(whole: &Text<'a>, separator: &str, most: i64, meter: &mut Meter) -> Outcome<'a> {
    let most = usize::try_from(most).unwrap_or(usize::MAX);
    let mut parts = Vec::new();
    let mut start = 0;
    while parts.len() + 1 < most {
        let rest = &whole[start..];
        let (end, next) = if separator.is_empty() {
            match rest.chars().next() {
                Some(char) if char.len_utf8() < rest.len() => (char.len_utf8(), char.len_utf8()),
                _ => break,
            }
        } else {
            match rest.find(separator) {
                Some(at) => (at, at + separator.len()),
                None => break,
            }
        };
        meter.work(1 + next as u64 / 16)?;
        meter.allocate(size_of::<Value<'_>>() as u64)?;
        parts.push(part(whole, start..start + end, meter)?);
        start += next;
    }
    if most > 0 && !(separator.is_empty() && whole.is_empty()) {
        parts.push(part(whole, start..whole.len(), meter)?);
    }
    Ok(Value::list(parts))
}

fn join<'a>(list: &List<'a>, separator: &str, meter: &mut Meter) -> Outcome<'a> {
    let mut joined = String::new();
    for (index, item) in list.iter().enumerate() {
        let item = item?;
        let Value::String(item) = &item else { return Err(no_such_overload()) };
        let separator = if index == 0 { "" } else { separator };
        meter.allocate((separator.len() + item.len() + 1) as u64)?;
        joined += separator;
        joined += item;
    }
    Ok(Value::text(joined))
}

/// With quotes and backslashes, so that it is a text in source.
pub fn quote(text: &str) -> String {
    let mut quoted = String::with_capacity(text.len() + 2);
    quoted.push('"');
    for char in text.chars() {
        match char {
            '\x07' => quoted += "\\a",
            '\x08' => quoted += "\\b",
            '\x0c' => quoted += "\\f",
            '\n' => quoted += "\\n",
            '\r' => quoted += "\\r",
            '\t' => quoted += "\\t",
            '\x0b' => quoted += "\\v",
            '\\' => quoted += "\\\\",
            '"' => quoted += "\\\"",
            _ => quoted.push(char),
        }
    }
    quoted.push('"');
    quoted
}
