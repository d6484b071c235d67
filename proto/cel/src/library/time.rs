//! Durations and timestamps: reading them as Go does, arithmetic, and their parts.

use jiff::{SignedDuration, Timestamp, Zoned, tz::TimeZone};

use super::super::error::{EvalError, failed, no_such_overload};
use super::super::value::Value;
use super::super::value::formatted::{HOUR, MINUTE, SECOND};
use super::{Native, Outcome};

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
    format!("{}s", (nanos / SECOND) as f64 + (nanos % SECOND) as f64 / SECOND as f64)
}
