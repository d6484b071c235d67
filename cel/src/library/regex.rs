//! Regular expressions in Go's syntax.

use std::sync::Arc;

use ::regex::{Regex, RegexBuilder};

use super::super::cost::Meter;
use super::super::error::{EvalError, failed, no_such_overload};
use super::super::go_regex::translate;
use super::super::limits;
use super::super::value::{Text, Value, chars};
use super::{Native, Opaque, part};

/// A compiled expression; `chars` is the length of its source, for costs.
#[derive(Debug)]
pub struct Pattern {
    regex: Regex,
    pub chars: u64,
}

pub fn find(name: &str) -> Option<Native> {
    Some(match name {
        "matches" => |args, meter| {
            let (text, pattern) = arguments(args, meter)?;
            Ok(Value::Bool(pattern.regex.is_match(text)))
        },
        "find" => |args, meter| {
            let (text, pattern) = arguments(args, meter).map_err(illegal)?;
            let found = pattern.regex.find(text).map_or(0..0, |found| found.range());
            part(text, found, meter)
        },
        "findAll" => |args, meter| {
            let (most, args) = match args {
                [rest @ .., Value::Int(most)] => (usize::try_from(*most).unwrap_or(usize::MAX), rest),
                _ => (usize::MAX, args),
            };
            let (text, pattern) = arguments(args, meter).map_err(illegal)?;
            let mut found: Vec<Value<'_>> = Vec::new();
            for range in pattern.regex.find_iter(text).take(most).map(|found| found.range()) {
                meter.allocate(size_of::<Value<'_>>() as u64)?;
                found.push(part(text, range, meter)?);
            }
            Ok(Value::list(found))
        },
        _ => return None,
    })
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
        Value::String(pattern) => {
            // An expression from data can be large though short: `(a{1000}){1000}`.
            meter.work(1000 + weight(pattern).saturating_mul(10))?;
            Arc::new(compile(pattern).map_err(failed)?)
        }
        _ => return Err(no_such_overload()),
    };
    meter.work(text.len() as u64 / 4)?;
    Ok((text, pattern))
}

pub fn compile(pattern: &str) -> Result<Pattern, String> {
    let built = RegexBuilder::new(&translate(pattern))
        .size_limit(limits::REGEX_BYTES)
        .dfa_size_limit(limits::REGEX_BYTES)
        .build();
    let regex = built.map_err(|error| {
        let reason = match error {
            ::regex::Error::CompiledTooBig(_) => "expression too large".to_owned(),
            error if error.to_string().contains("unclosed group") => "missing closing )".to_owned(),
            error => {
                error.to_string().lines().last().unwrap_or_default().trim_start_matches("error: ").to_owned()
            }
        };
        format!("error parsing regexp: {reason}: `{pattern}`")
    })?;
    Ok(Pattern { regex, chars: chars(pattern) as u64 })
}

/// About how many states an expression has once its repetitions are written out.
fn weight(pattern: &str) -> u64 {
    let mut open = Vec::new();
    let (mut total, mut last) = (0_u64, 0_u64);
    let mut rest = pattern;
    while let Some(char) = rest.chars().next() {
        let mut length = char.len_utf8();
        match char {
            '(' => {
                open.push(total);
                (total, last) = (0, 0);
            }
            ')' => {
                last = total.max(1);
                total = total.saturating_add(open.pop().unwrap_or(0));
            }
            '{' => {
                let inside = rest[1..].split('}').next().unwrap_or_default();
                let most =
                    inside.split(',').filter_map(|number| number.parse::<u64>().ok()).max().unwrap_or(1);
                total = total.saturating_add(last.saturating_mul(most));
                last = last.saturating_mul(most);
                length += inside.len();
            }
            '\\' => {
                length += rest[1..].chars().next().map_or(0, char::len_utf8);
                last = 10;
                total = total.saturating_add(last);
            }
            _ => {
                last = 1;
                total = total.saturating_add(1);
            }
        }
        rest = &rest[length..];
    }
    open.into_iter().fold(total, u64::saturating_add)
}
