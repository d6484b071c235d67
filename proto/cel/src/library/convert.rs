//! Conversions between types, and `type`.

use super::super::error::{EvalError, failed, no_such_overload};
use super::super::value::Value;
use super::{Native, Opaque, text, time};

pub fn find(name: &str) -> Option<Native> {
    Some(match name {
        "dyn" => |args, _| args.first().cloned().ok_or_else(no_such_overload),
        "type" => |args, _| match args {
            [value] => Ok(Value::Type(value.type_name())),
            _ => Err(no_such_overload()),
        },
        "bool" => |args, _| match args {
            [Value::Bool(bool)] => Ok(Value::Bool(*bool)),
            [Value::String(text)] => match &**text {
                "1" | "t" | "T" | "true" | "TRUE" | "True" => Ok(Value::Bool(true)),
                "0" | "f" | "F" | "false" | "FALSE" | "False" => Ok(Value::Bool(false)),
                _ => Err(unconverted("bool")),
            },
            _ => Err(no_such_overload()),
        },
        "int" => |args, _| match args {
            [Value::Int(int)] => Ok(Value::Int(*int)),
            [Value::Uint(uint)] => {
                i64::try_from(*uint).map(Value::Int).map_err(|_| failed("integer overflow"))
            }
            // The range is open on both sides, as floats near its ends are not exact.
            [Value::Double(double)]
                if *double > -9_223_372_036_854_775_808.0 && *double < 9_223_372_036_854_775_807.0 =>
            {
                Ok(Value::Int(*double as i64))
            }
            [Value::Double(_)] => Err(failed("integer overflow")),
            [Value::String(text)] => text.parse().map(Value::Int).map_err(|_| unconverted("int")),
            [Value::Timestamp(time)] => Ok(Value::Int(time.as_nanosecond().div_euclid(1_000_000_000) as i64)),
            [Value::Duration(nanos)] => Ok(Value::Int(*nanos)),
            _ => Err(no_such_overload()),
        },
        "uint" => |args, _| match args {
            [Value::Uint(uint)] => Ok(Value::Uint(*uint)),
            [Value::Int(int)] => {
                u64::try_from(*int).map(Value::Uint).map_err(|_| failed("unsigned integer overflow"))
            }
            [Value::Double(double)] if *double > -1.0 && *double < 18_446_744_073_709_551_615.0 => {
                Ok(Value::Uint(*double as u64))
            }
            [Value::Double(_)] => Err(failed("unsigned integer overflow")),
            [Value::String(text)] if !text.starts_with('+') => {
                text.parse().map(Value::Uint).map_err(|_| unconverted("uint"))
            }
            [Value::String(_)] => Err(unconverted("uint")),
            _ => Err(no_such_overload()),
        },
        "double" => |args, _| match args {
            [Value::Double(double)] => Ok(Value::Double(*double)),
            [Value::Int(int)] => Ok(Value::Double(*int as f64)),
            [Value::Uint(uint)] => Ok(Value::Double(*uint as f64)),
            [Value::String(text)] => text.parse().map(Value::Double).map_err(|_| unconverted("double")),
            _ => Err(no_such_overload()),
        },
        "string" => |args, meter| match args {
            [value @ Value::String(_)] => Ok(value.clone()),
            [Value::Opaque(Opaque::Ip(ip))] => text(ip.to_string(), meter),
            [Value::Opaque(Opaque::Cidr(cidr))] => text(cidr.to_string(), meter),
            [value] => text(show(value)?, meter),
            _ => Err(no_such_overload()),
        },
        "bytes" => |args, meter| match args {
            [value @ Value::Bytes(_)] => Ok(value.clone()),
            [Value::String(text)] => {
                meter.allocate(text.len() as u64)?;
                Ok(Value::Bytes(text.as_bytes().into()))
            }
            _ => Err(no_such_overload()),
        },
        "duration" => |args, _| match args {
            [Value::Duration(nanos)] | [Value::Int(nanos)] => Ok(Value::Duration(*nanos)),
            [Value::String(text)] => time::parse_duration(text)
                .map(Value::Duration)
                .map_err(|_| unconverted("google.protobuf.Duration")),
            _ => Err(no_such_overload()),
        },
        "timestamp" => |args, _| match args {
            [Value::Timestamp(time)] => Ok(Value::Timestamp(*time)),
            [Value::String(text)] => {
                time::parse_timestamp(text).map_err(|_| unconverted("google.protobuf.Timestamp"))
            }
            [Value::Int(seconds)] => time::from_seconds(*seconds),
            _ => Err(no_such_overload()),
        },
        _ => return None,
    })
}

/// A text that says no value of the wanted type.
fn unconverted(wanted: &str) -> EvalError {
    failed(format!("type conversion error from 'string' to '{wanted}'"))
}

/// The text of a scalar value.
pub fn show(value: &Value<'_>) -> Result<String, EvalError> {
    Ok(match value {
        Value::Bool(bool) => bool.to_string(),
        Value::Int(int) => int.to_string(),
        Value::Uint(uint) => uint.to_string(),
        Value::Double(double) => show_double(*double),
        Value::String(text) => text.to_string(),
        Value::Bytes(bytes) => match std::str::from_utf8(bytes) {
            Ok(text) => text.to_owned(),
            Err(_) => return Err(failed("invalid UTF-8 in bytes, cannot convert to string")),
        },
        Value::Duration(nanos) => time::show_duration(*nanos),
        Value::Timestamp(time) => time.to_string(),
        Value::Type(name) => (*name).to_owned(),
        Value::Null
        | Value::List(_)
        | Value::Map(_)
        | Value::Message(_)
        | Value::Optional(_)
        | Value::Opaque(_) => return Err(no_such_overload()),
    })
}

/// Go's shortest form: `1.5`, `1e+06`, `+Inf`.
pub fn show_double(double: f64) -> String {
    if double.is_nan() {
        return "NaN".into();
    }
    if double.is_infinite() {
        return if double > 0.0 { "+Inf" } else { "-Inf" }.into();
    }
    let size = double.abs();
    if size == 0.0 || (1e-4..1e6).contains(&size) {
        return double.to_string();
    }
    let text = format!("{double:e}");
    let (digits, exponent) = text.split_once('e').unwrap_or((&text, "0"));
    let (sign, exponent) = exponent.strip_prefix('-').map_or(('+', exponent), |exponent| ('-', exponent));
    format!("{digits}e{sign}{exponent:0>2}")
}
