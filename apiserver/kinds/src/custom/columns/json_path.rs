//! JSON paths of definitions: `.spec.host`, `.spec.rules[0].host`, `.status.conditions[?(@.type=="Ready")].status`.
//!
//! The language is that of `kubectl -o jsonpath` without text and ranges around it. Missing fields are no error.
//! Source: k8s.io/client-go `util/jsonpath` (behaviour).

use std::borrow::Cow;
use std::cmp::Ordering;

use serde_json::Value;
use smol_str::SmolStr;

use crate::limits;

/// A path that was understood.
#[derive(Debug, Clone, PartialEq)]
pub struct JsonPath(Box<[Step]>);

#[derive(Debug, Clone, PartialEq)]
enum Step {
    Field(SmolStr),
    /// `*`, also `[*]` of an object.
    Every,
    /// `..`: the value and everything in it that has members.
    Within,
    Slice(Slice),
    Union(Vec<JsonPath>),
    Filter(Box<Filter>),
    Literal(Value),
}

#[derive(Debug, Clone, Copy, PartialEq)]
struct Slice {
    from: i64,
    /// None is the end.
    to: Option<i64>,
    step: i64,
    /// One element: `[2]`, which must be there.
    single: bool,
}

#[derive(Debug, Clone, PartialEq)]
struct Filter {
    left: JsonPath,
    /// None asks whether `left` finds anything.
    compared: Option<(SmolStr, JsonPath)>,
}

/// The path is not understood, or does not fit the object.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct PathError(String);

type Found<'v> = Result<Vec<Cow<'v, Value>>, PathError>;

fn fail<T>(why: impl Into<String>) -> Result<T, PathError> {
    Err(PathError(why.into()))
}

impl JsonPath {
    pub fn parse(text: &str) -> Result<JsonPath, PathError> {
        JsonPath::read(text, false)
    }

    /// As [`JsonPath::parse`], but a field needs no dot before it, as in `spec.validations[0]`.
    pub(crate) fn parse_reference(text: &str) -> Result<JsonPath, PathError> {
        JsonPath::read(text, true)
    }

    fn read(text: &str, takes_bare_names: bool) -> Result<JsonPath, PathError> {
        let mut steps = Vec::new();
        let mut rest = text;
        while let Some(first) = rest.chars().next() {
            rest = if rest.starts_with("[?(") {
                parse_filter(rest, &mut steps)?
            } else if let Some(after) = rest.strip_prefix("..") {
                if steps.last() == Some(&Step::Within) {
                    return fail("invalid multiple recursive descent");
                }
                steps.push(Step::Within);
                match after.starts_with(|char: char| char == '_' || char.is_alphanumeric()) {
                    true => parse_field(after, &mut steps),
                    false => after,
                }
            } else {
                match first {
                    ' ' | '@' | '$' => &rest[1..],
                    '[' => parse_brackets(rest, &mut steps)?,
                    '"' | '\'' => parse_quoted(rest, first, &mut steps)?,
                    '.' => parse_field(&rest[1..], &mut steps),
                    _ if takes_bare_names && (first == '_' || first.is_alphabetic()) => {
                        parse_field(rest, &mut steps)
                    }
                    _ => parse_word(rest, &mut steps)?,
                }
            };
        }
        Ok(JsonPath(steps.into()))
    }

    /// Every value that the path leads to.
    pub fn find<'v>(&'v self, object: &'v Value) -> Found<'v> {
        let mut room = limits::JSON_PATH_VALUES;
        self.walk(vec![Cow::Borrowed(object)], &mut room)
    }

    /// `room` is the number of values that may still be visited.
    fn walk<'v>(&'v self, start: Vec<Cow<'v, Value>>, room: &mut usize) -> Found<'v> {
        self.0.iter().try_fold(start, |values, step| step.apply(values, room))
    }
}

fn visit(values: usize, room: &mut usize) -> Result<(), PathError> {
    *room = room.saturating_sub(values);
    if *room == 0 { fail("the path visits too many values") } else { Ok(()) }
}

fn is_end(char: char) -> bool {
    matches!(char, ' ' | '\t' | '\r' | '\n' | '.' | ',' | '[' | ']' | '$' | '@' | '{' | '}')
}

/// A backslash takes the meaning from the character after it.
fn parse_field<'t>(text: &'t str, steps: &mut Vec<Step>) -> &'t str {
    let mut escaped = false;
    let end = text.find(|char| {
        let ends = !escaped && is_end(char);
        escaped = !escaped && char == '\\';
        ends
    });
    let (name, rest) = text.split_at(end.unwrap_or(text.len()));
    steps.push(if name == "*" { Step::Every } else { Step::Field(name.replace('\\', "").into()) });
    rest
}

fn parse_word<'t>(text: &'t str, steps: &mut Vec<Step>) -> Result<&'t str, PathError> {
    let is_number = text.starts_with(['+', '-']) || text.starts_with(|char: char| char.is_ascii_digit());
    let end = match is_number {
        true => text[1..].find(|char: char| !(char == '.' || char.is_ascii_digit())).map(|end| end + 1),
        false => text.find(is_end),
    };
    let (word, rest) = text.split_at(end.unwrap_or(text.len()));
    let value = match word {
        "true" => Value::from(true),
        "false" => Value::from(false),
        word => match (word.parse::<i64>(), word.parse::<f64>()) {
            (Ok(int), _) if is_number => Value::from(int),
            (_, Ok(float)) if is_number => Value::from(float),
            _ => return fail(format!("unrecognized identifier {word}")),
        },
    };
    steps.push(Step::Literal(value));
    Ok(rest)
}

fn parse_quoted<'t>(text: &'t str, quote: char, steps: &mut Vec<Step>) -> Result<&'t str, PathError> {
    let mut escaped = false;
    let end = text[1..].find(|char| {
        let ends = !escaped && char == quote;
        escaped = !escaped && char == '\\';
        ends
    });
    let Some(end) = end else { return fail("unterminated quoted string") };
    let inside = &text[1..=end];
    let plain = inside.replace(&format!("\\{quote}"), &quote.to_string()).replace("\\\\", "\\");
    steps.push(Step::Literal(Value::from(plain)));
    Ok(&text[end + 2..])
}

fn parse_brackets<'t>(text: &'t str, steps: &mut Vec<Step>) -> Result<&'t str, PathError> {
    let Some((inside, rest)) = text[1..].split_once(']') else { return fail("unterminated array") };
    if inside.contains(',') {
        let part = |part: &str| JsonPath::parse(&format!("[{}]", part.trim_matches(' ')));
        steps.push(Step::Union(inside.split(',').map(part).collect::<Result<_, _>>()?));
        return Ok(rest);
    }
    let quoted = inside.strip_prefix('\'').and_then(|name| name.strip_suffix('\''));
    if let Some(name) = quoted {
        let after = parse_field(name, steps);
        let below = JsonPath::parse(after)?;
        steps.extend(below.0);
        return Ok(rest);
    }
    steps.push(Step::Slice(parse_slice(if inside == "*" { ":" } else { inside })?));
    Ok(rest)
}

fn parse_slice(text: &str) -> Result<Slice, PathError> {
    let invalid = || PathError(format!("invalid array index {text}"));
    let parts: Vec<Option<i64>> = text
        .split(':')
        .map(|part| if part.is_empty() { Ok(None) } else { part.parse().map(Some) })
        .collect::<Result<_, _>>()
        .map_err(|_| invalid())?;
    match parts.as_slice() {
        [Some(at)] => Ok(Slice { from: *at, to: None, step: 1, single: true }),
        [from, to] => Ok(Slice { from: from.unwrap_or(0), to: *to, step: 1, single: false }),
        [from, to, step] => {
            Ok(Slice { from: from.unwrap_or(0), to: *to, step: step.unwrap_or(1), single: false })
        }
        _ => Err(invalid()),
    }
}

fn parse_filter<'t>(text: &'t str, steps: &mut Vec<Step>) -> Result<&'t str, PathError> {
    let inside = &text[3..];
    let mut quote = None;
    let end = inside.find(|char| {
        match quote {
            Some(open) if open == char => quote = None,
            None if matches!(char, '"' | '\'') => quote = Some(char),
            _ => {}
        }
        quote.is_none() && char == ')'
    });
    let Some(end) = end else { return fail("unterminated filter") };
    let Some(rest) = inside[end + 1..].strip_prefix(']') else { return fail("unclosed array expect ]") };
    let is_operator = |char| matches!(char, '!' | '<' | '=' | '>');
    let condition = &inside[..end];
    let filter = match condition.find(is_operator) {
        None | Some(0) => Filter { left: JsonPath::parse(condition)?, compared: None },
        Some(start) => {
            let (left, right) = condition.split_at(start);
            let (operator, right) =
                right.split_at(right.find(|char| !is_operator(char)).unwrap_or(right.len()));
            Filter {
                left: JsonPath::parse(left)?,
                compared: Some((operator.into(), JsonPath::parse(right)?)),
            }
        }
    };
    steps.push(Step::Filter(Box::new(filter)));
    Ok(rest)
}

impl Step {
    fn apply<'v>(&'v self, values: Vec<Cow<'v, Value>>, room: &mut usize) -> Found<'v> {
        let mut found = Vec::new();
        if let Step::Union(paths) = self {
            for path in paths {
                visit(values.len(), room)?;
                found.extend(path.walk(values.clone(), room)?);
            }
            return Ok(found);
        }
        for value in values {
            visit(1, room)?;
            match self {
                Step::Literal(literal) => found.push(Cow::Borrowed(literal)),
                Step::Field(name) => found.extend(member(value, name)),
                Step::Every => found.extend(below(value, room)?),
                Step::Within => within(value, &mut found, room)?,
                Step::Slice(slice) if !value.is_null() => found.extend(slice.of(value, room)?),
                Step::Slice(_) | Step::Union(_) => {}
                Step::Filter(_) if !value.is_array() => return fail("not an array, and cannot be filtered"),
                Step::Filter(filter) => {
                    for item in below(value, room)? {
                        if filter.accepts(&item, room)? {
                            found.push(item);
                        }
                    }
                }
            }
        }
        Ok(found)
    }
}

fn member<'v>(value: Cow<'v, Value>, name: &str) -> Option<Cow<'v, Value>> {
    match value {
        Cow::Borrowed(value) => value.as_object()?.get(name).map(Cow::Borrowed),
        Cow::Owned(value) => value.as_object()?.get(name).cloned().map(Cow::Owned),
    }
}

fn below<'v>(value: Cow<'v, Value>, room: &mut usize) -> Found<'v> {
    let below: Vec<_> = match value {
        Cow::Borrowed(Value::Array(items)) => items.iter().map(Cow::Borrowed).collect(),
        Cow::Borrowed(Value::Object(members)) => members.values().map(Cow::Borrowed).collect(),
        Cow::Owned(Value::Array(items)) => items.into_iter().map(Cow::Owned).collect(),
        Cow::Owned(Value::Object(members)) => {
            members.into_iter().map(|(_, value)| Cow::Owned(value)).collect()
        }
        _ => Vec::new(),
    };
    visit(below.len(), room)?;
    Ok(below)
}

fn within<'v>(
    value: Cow<'v, Value>,
    found: &mut Vec<Cow<'v, Value>>,
    room: &mut usize,
) -> Result<(), PathError> {
    let below = below(value.clone(), room)?;
    if !below.is_empty() {
        found.push(value);
    }
    below.into_iter().try_for_each(|value| within(value, found, room))
}

impl Slice {
    fn of<'v>(&self, value: Cow<'v, Value>, room: &mut usize) -> Found<'v> {
        let Value::Array(items) = &*value else { return fail("not an array") };
        let length = items.len() as i64;
        let from_end = |at: i64| if at < 0 { at + length } else { at };
        let from = from_end(self.from);
        let to = if self.single { from.saturating_add(1) } else { self.to.map_or(length, from_end) };
        if from == to {
            return Ok(Vec::new());
        }
        if !(0..length).contains(&from) || !(from..=length).contains(&to) {
            return fail(format!("array index out of bounds: index {from}, length {length}"));
        }
        if self.step <= 0 {
            return fail("step must be > 0");
        }
        let (from, count, step) = (from as usize, (to - from) as usize, self.step as usize);
        Ok(below(value, room)?.into_iter().skip(from).take(count).step_by(step).collect())
    }
}

impl Filter {
    fn accepts(&self, item: &Value, room: &mut usize) -> Result<bool, PathError> {
        let lefts = self.left.walk(vec![Cow::Borrowed(item)], room);
        let Some((operator, right)) = &self.compared else {
            return Ok(lefts.is_ok_and(|found| !found.is_empty()));
        };
        let (lefts, rights) = (lefts?, right.walk(vec![Cow::Borrowed(item)], room)?);
        match (lefts.as_slice(), rights.as_slice()) {
            ([], _) | (_, []) => Ok(false),
            ([left], [right]) => compare(left, operator, right),
            _ => fail("can only compare one element at a time"),
        }
    }
}

/// Only values of one type are compared, and only texts and numbers have an order.
fn compare(left: &Value, operator: &str, right: &Value) -> Result<bool, PathError> {
    let order = match (left, right) {
        (Value::String(left), Value::String(right)) => left.cmp(right),
        (Value::Number(left), Value::Number(right)) if left.is_f64() == right.is_f64() => {
            left.as_f64().partial_cmp(&right.as_f64()).unwrap_or(Ordering::Equal)
        }
        (Value::Bool(left), Value::Bool(right)) if matches!(operator, "==" | "!=") => left.cmp(right),
        _ => return fail("incompatible types for comparison"),
    };
    match operator {
        "==" => Ok(order.is_eq()),
        "!=" => Ok(order.is_ne()),
        "<" => Ok(order.is_lt()),
        "<=" => Ok(order.is_le()),
        ">" => Ok(order.is_gt()),
        ">=" => Ok(order.is_ge()),
        _ => fail(format!("unrecognized filter operator {operator}")),
    }
}
