//! `matches`, `find` and `findAll`.

use std::ops::Range;
use std::sync::Arc;

use super::super::cost::Meter;
use super::super::error::{EvalError, failed, no_such_overload};
use super::super::limits;
use super::super::pattern::{self, Budget, Exhausted, PatternError};
use super::super::value::{Pattern, Text, Value, chars};
use super::{Native, Opaque, part};

pub fn find(name: &str) -> Option<Native> {
    Some(match name {
        "matches" => |args, meter| {
            let (text, pattern) = arguments(args, meter)?;
            Ok(Value::Bool(meter.search(|budget| pattern.compiled.is_match(text, budget))??))
        },
        "find" => |args, meter| {
            let (text, found) = matches(args, 1, meter)?;
            part(text, found.into_iter().next().unwrap_or_default(), meter)
        },
        "findAll" => |args, meter| {
            let (most, args) = match args {
                [rest @ .., Value::Int(most)] => (usize::try_from(*most).unwrap_or(usize::MAX), rest),
                _ => (usize::MAX, args),
            };
            let (text, found) = matches(args, most, meter)?;
            let parts = found.into_iter().map(|range| part(text, range, meter));
            Ok(Value::list(parts.collect::<Result<_, _>>()?))
        },
        _ => return None,
    })
}

pub fn compile(source: &str, budget: &mut Budget) -> Result<Pattern, PatternError> {
    Ok(Pattern { compiled: pattern::Pattern::compile(source, budget)?, chars: chars(source) as u64 })
}

/// The text and its first `most` matches.
fn matches<'s, 'a>(
    args: &'s [Value<'a>],
    most: usize,
    meter: &mut Meter,
) -> Result<(&'s Text<'a>, Vec<Range<usize>>), EvalError> {
    const VALUE_BYTES: usize = size_of::<Value<'_>>();
    let (text, pattern) = arguments(args, meter).map_err(illegal)?;
    // One match more than fits is enough to fail the allocation.
    let most = most.min(limits::MEMORY_BYTES as usize / VALUE_BYTES + 1);
    let found: Result<Vec<_>, Exhausted> =
        meter.search(|budget| pattern.compiled.matches(text, budget)?.take(most).collect())?;
    let found = found?;
    meter.allocate((found.len() * VALUE_BYTES) as u64)?;
    Ok((text, found))
}

fn illegal(error: EvalError) -> EvalError {
    match error {
        EvalError::Failed(message) if message.starts_with("error parsing") => {
            failed(format!("Illegal regex: {message}"))
        }
        error => error,
    }
}

fn arguments<'s, 'a>(
    args: &'s [Value<'a>],
    meter: &mut Meter,
) -> Result<(&'s Text<'a>, Arc<Pattern>), EvalError> {
    let [Value::String(text), pattern] = args else { return Err(no_such_overload()) };
    let pattern = match pattern {
        Value::Opaque(Opaque::Regex(pattern)) => pattern.clone(),
        Value::String(source) => {
            let compiled = meter.search(|budget| compile(source, budget))?;
            Arc::new(compiled.map_err(|error| failed(error.to_string()))?)
        }
        _ => return Err(no_such_overload()),
    };
    Ok((text, pattern))
}

impl From<Exhausted> for EvalError {
    fn from(_: Exhausted) -> EvalError {
        EvalError::CostExceeded
    }
}
