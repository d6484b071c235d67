//! Durations and timestamps: reading them as Go does, arithmetic, and their parts.

use base64::Engine;
use jiff::{SignedDuration, Timestamp, Zoned, civil, tz::TimeZone};

use super::super::error::{EvalError, failed, no_such_overload};
use super::super::value::Value;
use super::{Native, Outcome};

/// Nanoseconds.
const SECOND: i64 = 1_000_000_000;
const MINUTE: i64 = 60 * SECOND;
const HOUR: i64 = 60 * MINUTE;

pub fn find(name: &str) -> Option<Native> {
    Some(match name {
        "getFullYear" => |args, _| at(args, |time| time.year().into()),
        "getMonth" => |args, _| at(args, |time| i64::from(time.month()) - 1),
        "getDate" => |args, _| at(args, |time| time.day().into()),
        "getDayOfMonth" => |args, _| at(args, |time| i64::from(time.day()) - 1),
        "getDayOfWeek" => |args, _| at(args, |time| time.weekday().to_sunday_zero_offset().into()),
        "getDayOfYear" => |args, _| at(args, |time| i64::from(time.day_of_year()) - 1),
        "getHours" => |args, _| match args {
            [Value::Duration(nanos)] => Ok(Value::Int(nanos / HOUR)),
            _ => at(args, |time| time.hour().into()),
        },
        "getMinutes" => |args, _| match args {
            [Value::Duration(nanos)] => Ok(Value::Int(nanos / MINUTE)),
            _ => at(args, |time| time.minute().into()),
        },
        "getSeconds" => |args, _| match args {
            [Value::Duration(nanos)] => Ok(Value::Int(nanos / SECOND)),
            _ => at(args, |time| time.second().into()),
        },
        "getMilliseconds" => |args, _| match args {
            [Value::Duration(nanos)] => Ok(Value::Int(nanos / 1_000_000)),
            _ => at(args, |time| i64::from(time.subsec_nanosecond()) / 1_000_000),
        },
        _ => return None,
    })
}

/// A part of a timestamp, in UTC or in the zone that the second argument names.
fn at<'a>(args: &[Value<'a>], part: impl Fn(&Zoned) -> i64) -> Outcome<'a> {
    let (time, zone) = match args {
        [Value::Timestamp(time)] => (time, TimeZone::UTC),
        [Value::Timestamp(time), Value::String(zone)] => (time, time_zone(zone)?),
        _ => return Err(no_such_overload()),
    };
    Ok(Value::Int(part(&time.to_zoned(zone))))
}

/// `Europe/Berlin`, `+02:00`, `-8:30`
fn time_zone(name: &str) -> Result<TimeZone, EvalError> {
    let unknown = || failed(format!("unknown time zone {name}"));
    let Some((hours, minutes)) = name.split_once(':') else {
        return match name {
            "" | "UTC" => Ok(TimeZone::UTC),
            _ => TimeZone::get(name).map_err(|_| unknown()),
        };
    };
    let sign = if hours.starts_with('-') { -1 } else { 1 };
    let (hours, minutes) =
        (hours.parse::<i32>().map_err(|_| unknown())?, minutes.parse::<i32>().map_err(|_| unknown())?);
    let seconds =
        hours.checked_mul(3600).and_then(|seconds| seconds.checked_add(sign * minutes.checked_mul(60)?));
    let offset = seconds.and_then(|seconds| jiff::tz::Offset::from_seconds(seconds).ok());
    offset.map(TimeZone::fixed).ok_or_else(unknown)
}

pub fn add<'a>(left: &Value<'a>, right: &Value<'a>) -> Outcome<'a> {
    match (left, right) {
        (Value::Duration(left), Value::Duration(right)) => {
            left.checked_add(*right).map(Value::Duration).ok_or_else(too_long)
        }
        (Value::Timestamp(time), Value::Duration(nanos))
        | (Value::Duration(nanos), Value::Timestamp(time)) => {
            moved(*time, SignedDuration::from_nanos(*nanos))
        }
        _ => Err(no_such_overload()),
    }
}

pub fn subtract<'a>(left: &Value<'a>, right: &Value<'a>) -> Outcome<'a> {
    match (left, right) {
        (Value::Duration(left), Value::Duration(right)) => {
            left.checked_sub(*right).map(Value::Duration).ok_or_else(too_long)
        }
        (Value::Timestamp(time), Value::Duration(nanos)) => moved(*time, -SignedDuration::from_nanos(*nanos)),
        (Value::Timestamp(left), Value::Timestamp(right)) => {
            i64::try_from(left.duration_since(*right).as_nanos()).map(Value::Duration).map_err(|_| too_long())
        }
        _ => Err(no_such_overload()),
    }
}

fn too_long() -> EvalError {
    failed("integer overflow")
}

fn moved<'a>(time: Timestamp, by: SignedDuration) -> Outcome<'a> {
    time.checked_add(by)
        .ok()
        .filter(|time| in_range(*time))
        .map(Value::Timestamp)
        .ok_or_else(|| failed("timestamp overflow"))
}

/// The years 1 to 9999.
fn in_range(time: Timestamp) -> bool {
    (-62_135_596_800..=253_402_300_799).contains(&time.as_second())
}

/// RFC 3339 with a zone.
pub fn parse_timestamp<'a>(text: &str) -> Outcome<'a> {
    let digits = |range: std::ops::Range<usize>| {
        text.get(range).is_some_and(|part| part.bytes().all(|byte| byte.is_ascii_digit()))
    };
    let separated = [(4, b'-'), (7, b'-'), (10, b'T'), (13, b':'), (16, b':')]
        .into_iter()
        .all(|(at, byte)| text.as_bytes().get(at) == Some(&byte));
    let time =
        if separated && digits(0..4) && digits(17..19) { text.parse::<Timestamp>().ok() } else { None };
    time.filter(|time| in_range(*time))
        .map(Value::Timestamp)
        .ok_or_else(|| failed(format!("invalid timestamp {text}")))
}

pub fn from_seconds<'a>(seconds: i64) -> Outcome<'a> {
    Timestamp::from_second(seconds)
        .ok()
        .filter(|time| in_range(*time))
        .map(Value::Timestamp)
        .ok_or_else(|| failed("timestamp overflow"))
}

/// Go's notation: `1h30m`, `-1.5s`, `300ms`. In nanoseconds.
pub fn parse_duration(text: &str) -> Result<i64, EvalError> {
    balsa_base::flags::duration::go_nanos(text).map_err(failed)
}

/// Seconds, as `string(duration)` shows them: `90s`, `1.5s`.
pub fn show_duration(nanos: i64) -> String {
    format!("{}s", nanos as f64 / SECOND as f64)
}

/// Data of format `duration`: Go's notation, or numbers with words, as in `3 days`.
pub fn data_duration<'a>(text: &str) -> Outcome<'a> {
    if let Ok(nanos) = parse_duration(text) {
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

pub fn data_date<'a>(text: &str) -> Outcome<'a> {
    let date = text.parse::<civil::Date>().ok().filter(|_| text.len() == 10);
    let time = date.and_then(|date| date.to_zoned(TimeZone::UTC).ok());
    time.map(|time| Value::Timestamp(time.timestamp()))
        .ok_or_else(|| failed(format!("Invalid date formatted string {text}")))
}

/// Data of format `date-time`, where the zone can be missing.
pub fn data_timestamp<'a>(text: &str) -> Outcome<'a> {
    let time = text.parse::<Timestamp>().ok().or_else(|| {
        let local = text.parse::<civil::DateTime>().ok()?;
        Some(local.to_zoned(TimeZone::UTC).ok()?.timestamp())
    });
    time.map(Value::Timestamp).ok_or_else(|| failed(format!("Invalid date-time formatted string {text}")))
}

pub fn base64_decode<'a>(text: &str) -> Outcome<'a> {
    let bytes = base64::engine::general_purpose::STANDARD.decode(text);
    bytes
        .map(|bytes| Value::Bytes(bytes.into()))
        .map_err(|error| failed(format!("Invalid byte formatted string {text}: {error}")))
}
