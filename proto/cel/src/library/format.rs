//! `'%s has %d'.format([a, b])`

use super::super::cost::Meter;
use super::super::error::{EvalError, failed, no_such_overload};
use super::super::types::Type;
use super::super::value::Value;
use super::{Native, Outcome, convert, strings};

/// Digits after the point, unless the clause says how many.
const PRECISION: usize = 6;
/// More digits than a float has make no sense and cost memory.
const MOST_PRECISION: usize = 1000;

pub fn find(name: &str) -> Option<Native> {
    (name == "format").then_some(format)
}

fn format<'a>(args: &[Value<'a>], meter: &mut Meter) -> Outcome<'a> {
    let [Value::String(template), Value::List(args)] = args else { return Err(no_such_overload()) };
    let mut out = String::new();
    let mut rest: &str = template;
    let mut next = 0;
    while let Some(at) = rest.find('%') {
        out += &rest[..at];
        rest = &rest[at + 1..];
        if let Some(after) = rest.strip_prefix('%') {
            out.push('%');
            rest = after;
            continue;
        }
        let arg = args.get(next).ok_or_else(|| failed(format!("index {next} out of range")))??;
        next += 1;
        let (clause, precision, after) = clause(rest)?;
        rest = after;
        let before = out.len();
        write(clause, precision, &arg, &mut out, meter)?;
        meter.allocate((out.len() - before) as u64)?;
    }
    out += rest;
    meter.allocate(template.len() as u64)?;
    Ok(Value::text(out))
}

/// Compares a constant template with the types of its arguments. The error has the argument that it is about.
pub fn check(template: &str, args: &[&Type]) -> Result<(), (Option<usize>, String)> {
    let mut rest = template;
    let mut next = 0;
    while let Some(at) = rest.find('%') {
        rest = &rest[at + 1..];
        if let Some(after) = rest.strip_prefix('%') {
            rest = after;
            continue;
        }
        let (clause, _, after) = clause(rest).map_err(|error| (None, error.to_string()))?;
        rest = after;
        let ty = args.get(next).ok_or_else(|| (None, format!("index {next} out of range")))?;
        let fits = match clause {
            's' => !matches!(ty, Type::Optional(_) | Type::Object(_) | Type::Opaque(_)),
            'd' | 'o' => matches!(ty, Type::Int | Type::Uint),
            'f' | 'e' => matches!(ty, Type::Double | Type::String),
            'b' => matches!(ty, Type::Int | Type::Uint | Type::Bool),
            _ => matches!(ty, Type::Int | Type::Uint | Type::String | Type::Bytes),
        };
        if !fits && **ty != Type::Dyn {
            return Err((
                Some(next),
                format!("error during formatting: {}, was given {ty}", allowed(clause)),
            ));
        }
        next += 1;
    }
    if args.len() > next {
        return Err((
            None,
            format!("too many arguments supplied to string.format (expected {next}, got {})", args.len()),
        ));
    }
    Ok(())
}

fn allowed(clause: char) -> &'static str {
    match clause {
        's' => {
            "string clause can only be used on strings, bools, bytes, ints, doubles, maps, lists, types, durations, and timestamps"
        }
        'd' => "decimal clause can only be used on integers",
        'f' => "fixed-point clause can only be used on doubles",
        'e' => "scientific clause can only be used on doubles",
        'b' => "only integers and bools can be formatted as binary",
        'o' => "octal clause can only be used on integers",
        _ => "only integers, byte buffers, and strings can be formatted as hex",
    }
}

/// The letter of a clause, its precision, and what follows.
fn clause(text: &str) -> Result<(char, Option<usize>, &str), EvalError> {
    let unparsed = |reason: &str| failed(format!("could not parse formatting clause: {reason}"));
    let (precision, rest) = match text.strip_prefix('.') {
        None => (None, text),
        Some(rest) => {
            let end = rest.find(|char: char| !char.is_ascii_digit());
            let end = end.ok_or_else(|| {
                unparsed("error while parsing precision: could not find end of precision specifier")
            })?;
            let precision =
                rest[..end].parse::<usize>().ok().filter(|precision| *precision <= MOST_PRECISION);
            let problem = || {
                format!(
                    "error while parsing precision: error while converting precision to integer: {}",
                    &rest[..end]
                )
            };
            (Some(precision.ok_or_else(|| unparsed(&problem()))?), &rest[end..])
        }
    };
    let letter = rest.chars().next().ok_or_else(|| failed("unexpected end of string"))?;
    if !"sdfebxXo".contains(letter) {
        return Err(unparsed(&format!("unrecognized formatting clause \"{letter}\"")));
    }
    Ok((letter, precision, &rest[1..]))
}

fn write(
    clause: char,
    precision: Option<usize>,
    arg: &Value<'_>,
    out: &mut String,
    meter: &mut Meter,
) -> Result<(), EvalError> {
    let wrong = || {
        Err(failed(format!("error during formatting: {}, was given {}", allowed(clause), arg.type_name())))
    };
    let precision = precision.unwrap_or(PRECISION);
    match (clause, arg) {
        ('s', _) => show(arg, false, out, meter)?,
        ('d', Value::Int(int)) => *out += &int.to_string(),
        ('d', Value::Uint(uint)) => *out += &uint.to_string(),
        ('d', _) => return wrong(),
        ('f' | 'e', _) => {
            let double = match arg {
                Value::Double(double) => *double,
                Value::String(text) if matches!(&**text, "NaN" | "Infinity" | "-Infinity") => {
                    text.parse().unwrap_or(f64::NAN)
                }
                _ => return wrong(),
            };
            *out += &if clause == 'f' { fixed(double, precision) } else { scientific(double) };
        }
        ('b', Value::Int(int)) => *out += &signed(*int, |size| format!("{size:b}")),
        ('b', Value::Uint(uint)) => *out += &format!("{uint:b}"),
        ('b', Value::Bool(bool)) => out.push(if *bool { '1' } else { '0' }),
        ('b', _) => return wrong(),
        ('o', Value::Int(int)) => *out += &signed(*int, |size| format!("{size:o}")),
        ('o', Value::Uint(uint)) => *out += &format!("{uint:o}"),
        ('o', _) => return wrong(),
        _ => {
            let hex = match arg {
                Value::Int(int) => signed(*int, |size| format!("{size:x}")),
                Value::Uint(uint) => format!("{uint:x}"),
                Value::String(text) => hex(text.as_bytes(), meter)?,
                Value::Bytes(bytes) => hex(bytes, meter)?,
                _ => return wrong(),
            };
            *out += &if clause == 'X' { hex.to_uppercase() } else { hex };
        }
    }
    Ok(())
}

fn signed(int: i64, show: fn(u64) -> String) -> String {
    format!("{}{}", if int < 0 { "-" } else { "" }, show(int.unsigned_abs()))
}

fn hex(bytes: &[u8], meter: &mut Meter) -> Result<String, EvalError> {
    meter.allocate(bytes.len() as u64 * 2)?;
    Ok(bytes.iter().map(|byte| format!("{byte:02x}")).collect())
}

/// In the manner of `en_US`: `1,234.50`.
fn fixed(double: f64, precision: usize) -> String {
    if !double.is_finite() {
        return infinite(double);
    }
    let text = format!("{double:.precision$}");
    let (sign, text) = text.strip_prefix('-').map_or(("", text.as_str()), |text| ("-", text));
    let (whole, fraction) =
        text.split_once('.').map_or((text, None), |(whole, fraction)| (whole, Some(fraction)));
    let mut grouped = String::from(sign);
    for (index, digit) in whole.chars().enumerate() {
        if index > 0 && (whole.len() - index).is_multiple_of(3) {
            grouped.push(',');
        }
        grouped.push(digit);
    }
    fraction.map_or(grouped.clone(), |fraction| format!("{grouped}.{fraction}"))
}

/// `1.500000×10⁰³`: stock does not heed the clause's precision.
fn scientific(double: f64) -> String {
    if !double.is_finite() {
        return infinite(double);
    }
    let text = format!("{double:.PRECISION$e}");
    let (digits, exponent) = text.split_once('e').unwrap_or((&text, "0"));
    let (sign, exponent) =
        exponent.strip_prefix('-').map_or(("", exponent), |exponent| ("\u{207b}", exponent));
    let raised = format!("{exponent:0>2}")
        .chars()
        .map(|digit| "⁰¹²³⁴⁵⁶⁷⁸⁹".chars().nth(digit as usize - '0' as usize).unwrap_or(digit))
        .collect::<String>();
    format!("{digits}×10{sign}{raised}")
}

fn infinite(double: f64) -> String {
    if double.is_nan() {
        "NaN"
    } else if double > 0.0 {
        "∞"
    } else {
        "-∞"
    }
    .into()
}

/// `%s`. Inside of lists and maps, texts have quotes and times say what they are.
fn show(value: &Value<'_>, inside: bool, out: &mut String, meter: &mut Meter) -> Result<(), EvalError> {
    meter.work(1)?;
    let start = out.len();
    match value {
        Value::Null => *out += "null",
        Value::List(list) => {
            out.push('[');
            for (index, item) in list.iter().enumerate() {
                *out += if index > 0 { ", " } else { "" };
                show(&item?, true, out, meter)?;
            }
            out.push(']');
        }
        Value::Map(map) => {
            let mut entries = Vec::with_capacity(map.len());
            for key in map.keys() {
                let Some(value) = map.get(&key) else { continue };
                let (mut shown_key, mut shown) = (String::new(), String::new());
                show(&key.value(), true, &mut shown_key, meter)?;
                show(&value?, true, &mut shown, meter)?;
                entries.push(format!("{shown_key}:{shown}"));
            }
            entries.sort();
            *out += &format!("{{{}}}", entries.join(", "));
        }
        Value::String(text) if inside => *out += &strings::quote(text),
        Value::Bytes(_) if inside => *out += &format!("b{}", strings::quote(&convert::show(value)?)),
        Value::Double(double) if inside && double.is_finite() => *out += &format!("{double:.6}"),
        Value::Timestamp(_) if inside => *out += &format!("timestamp(\"{}\")", convert::show(value)?),
        Value::Duration(_) if inside => *out += &format!("duration(\"{}\")", convert::show(value)?),
        Value::Optional(_) | Value::Opaque(_) => {
            return Err(failed(format!(
                "error during formatting: {}, was given {}",
                allowed('s'),
                value.type_name()
            )));
        }
        _ => *out += &convert::show(value)?,
    }
    // Lists that share their items can print exponentially much.
    meter.allocate((out.len() - start) as u64)
}
