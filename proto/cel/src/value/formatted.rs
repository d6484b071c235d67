//! Reads strings whose schema has a `format`.

use balsa_base::flags::duration::go_nanos;
use base64::Engine;
use jiff::{Timestamp, civil, tz::TimeZone};

use super::super::error::{EvalError, failed};
use super::Value;

/// Nanoseconds.
pub const SECOND: i64 = 1_000_000_000;
pub const MINUTE: i64 = 60 * SECOND;
pub const HOUR: i64 = 60 * MINUTE;

/// Data of format `duration`: Go's notation, or numbers with words, as in `3 days`.
pub fn duration<'a>(text: &str) -> Result<Value<'a>, EvalError> {
    if let Ok(nanos) = go_nanos(text) {
        return Ok(Value::Duration(nanos));
    }
    let invalid = || failed(format!("Invalid duration {text}: unable to parse {text} as duration"));
    let mut total = 0_i64;
    let mut rest = text.trim();
    while !rest.is_empty() {
        let end = rest.find(|char: char| !char.is_ascii_digit()).ok_or_else(invalid)?;
        let count: i64 = rest[..end].parse().map_err(|_| invalid())?;
        rest = rest[end..].trim_start();
        let end = rest.find(|char: char| !char.is_alphabetic()).unwrap_or(rest.len());
        let unit = match rest[..end].to_lowercase().trim_end_matches('s') {
            "n" | "nano" | "nanosecond" => 1,
            "u" | "\u{b5}" | "\u{3bc}" | "micro" | "microsecond" => 1_000,
            "m" if rest[..end].ends_with('s') => 1_000_000,
            "milli" | "millisecond" => 1_000_000,
            "" | "sec" | "second" if end > 0 => SECOND,
            "m" | "min" | "minute" => MINUTE,
            "h" | "hr" | "hour" => HOUR,
            "d" | "day" => 24 * HOUR,
            "w" | "wk" | "week" => 7 * 24 * HOUR,
            _ => return Err(invalid()),
        };
        total = count.checked_mul(unit).and_then(|nanos| nanos.checked_add(total)).ok_or_else(invalid)?;
        rest = rest[end..].trim_start();
    }
    if text.trim().is_empty() { Err(invalid()) } else { Ok(Value::Duration(total)) }
}

pub fn date<'a>(text: &str) -> Result<Value<'a>, EvalError> {
    let date = text.parse::<civil::Date>().ok().filter(|_| text.len() == 10);
    let time = date.and_then(|date| date.to_zoned(TimeZone::UTC).ok());
    time.map(|time| Value::Timestamp(time.timestamp()))
        .ok_or_else(|| failed(format!("Invalid date formatted string {text}")))
}

/// Data of format `date-time`, where the zone can be missing.
pub fn timestamp<'a>(text: &str) -> Result<Value<'a>, EvalError> {
    let time = text.parse::<Timestamp>().ok().or_else(|| {
        let local = text.parse::<civil::DateTime>().ok()?;
        Some(local.to_zoned(TimeZone::UTC).ok()?.timestamp())
    });
    time.map(Value::Timestamp).ok_or_else(|| failed(format!("Invalid date-time formatted string {text}")))
}

pub fn bytes<'a>(text: &str) -> Result<Value<'a>, EvalError> {
    let bytes = base64::engine::general_purpose::STANDARD.decode(text);
    bytes
        .map(|bytes| Value::Bytes(bytes.into()))
        .map_err(|error| failed(format!("Invalid byte formatted string {text}: {error}")))
}
