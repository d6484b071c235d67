//! Checks and normalizes one scalar value as upstream does.
//!
//! Times become UTC, quantities canonical (`1000m` → `1`), as they do after a round through the stock types.

use balsa_machinery::quantity::Quantity;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use serde_json::{Number, Value};

use super::node::Node;
use super::types::Scalar;
use crate::go_base64;

const QUANTITY_FORM: &str =
    "quantities must match the regular expression '^([+-]?[0-9.]+)([eEinumkKMGTP]*[-+]?[0-9]*)$'";

/// 0000-01-01T00:00:00Z. RFC 3339 cannot write an earlier time in UTC, so no client could read the object back.
const EARLIEST_SECOND: i64 = -62_167_219_200;
/// 0001-01-01T00:00:00Z, which Go takes for no time at all.
const GO_ZERO_SECOND: i64 = -62_135_596_800;

/// Why a scalar was refused.
pub(crate) enum Refusal {
    /// The stock text names the field: `cannot unmarshal <what> into Go struct field … of type <go_type>`.
    Mismatch { what: String, go_type: &'static str },
    /// The stock text is this one alone.
    Text(String),
}

pub(crate) fn read(node: Node, scalar: Scalar) -> Result<Value, Refusal> {
    match scalar {
        Scalar::String => match node {
            Node::String(text) => Ok(Value::String(text)),
            other => Err(mismatch(&other, "string")),
        },
        Scalar::Bool => match node {
            Node::Bool(flag) => Ok(Value::Bool(flag)),
            other => Err(mismatch(&other, "bool")),
        },
        Scalar::Int32 => integer(node, "int32", |number| i32::try_from(number).is_ok()),
        Scalar::Int64 => integer(node, "int64", |_| true),
        Scalar::Double => match node {
            Node::Number(number) => Ok(Value::Number(number)),
            other => Err(mismatch(&other, "float64")),
        },
        Scalar::Bytes => bytes(node),
        Scalar::Time => time(node, "2006-01-02T15:04:05Z07:00", 0),
        Scalar::MicroTime => time(node, "2006-01-02T15:04:05.000000Z07:00", 6),
        Scalar::Quantity => quantity(node),
        Scalar::IntOrString => match node {
            Node::String(text) => Ok(Value::String(text)),
            other => integer(other, "int32", |number| i32::try_from(number).is_ok()).map_err(without_field),
        },
    }
}

/// The zero value of the Go type: what `null` means inside a list or map.
pub(crate) fn zero(scalar: Scalar) -> Value {
    match scalar {
        Scalar::String | Scalar::Bytes => Value::String(String::new()),
        Scalar::Bool => Value::Bool(false),
        Scalar::Int32 | Scalar::Int64 | Scalar::Double | Scalar::IntOrString => Value::Number(0.into()),
        Scalar::Quantity => Value::String("0".to_owned()),
        Scalar::Time | Scalar::MicroTime => Value::Null,
    }
}

fn mismatch(node: &Node, go_type: &'static str) -> Refusal {
    Refusal::Mismatch { what: node.go_word().to_owned(), go_type }
}

/// Types with their own decoder do not know the field they are in.
fn without_field(refusal: Refusal) -> Refusal {
    match refusal {
        Refusal::Mismatch { what, go_type } => {
            Refusal::Text(format!("json: cannot unmarshal {what} into Go value of type {go_type}"))
        }
        Refusal::Text(text) => Refusal::Text(text),
    }
}

fn integer(node: Node, go_type: &'static str, fits: fn(i64) -> bool) -> Result<Value, Refusal> {
    match node {
        Node::Number(number) => match whole(&number) {
            Some(whole) if fits(whole) => Ok(Value::Number(whole.into())),
            _ => Err(Refusal::Mismatch { what: format!("number {number}"), go_type }),
        },
        other => Err(mismatch(&other, go_type)),
    }
}

fn whole(number: &Number) -> Option<i64> {
    number.as_i64()
}

/// Base64, or a list of numbers. The result is base64 without line breaks.
fn bytes(node: Node) -> Result<Value, Refusal> {
    let bytes = match node {
        Node::String(text) => go_base64::decode(&text).map_err(|error| Refusal::Text(error.to_string()))?,
        Node::Array(items) => {
            let byte = |item| {
                let number = integer(item, "uint8", |number| u8::try_from(number).is_ok())?;
                Ok(number.as_u64().unwrap_or_default() as u8)
            };
            items.into_iter().map(byte).collect::<Result<_, Refusal>>()?
        }
        other => return Err(mismatch(&other, "[]uint8")),
    };
    Ok(Value::String(STANDARD.encode(bytes)))
}

fn time(node: Node, layout: &str, decimals: usize) -> Result<Value, Refusal> {
    let Node::String(text) = node else { return Err(without_field(mismatch(&node, "string"))) };
    match text.parse::<Timestamp>() {
        Ok(time) if time.as_nanosecond() < i128::from(EARLIEST_SECOND) * 1_000_000_000 => {
            Err(Refusal::Text(format!("parsing time {text:?}: year outside of range [0,9999] in UTC")))
        }
        Ok(time) if has_layout(&text, decimals) => {
            let is_unset = time.as_nanosecond() == i128::from(GO_ZERO_SECOND) * 1_000_000_000;
            let is_canonical = decimals == 0 && text.len() == "0000-00-00T00:00:00Z".len();
            Ok(if is_unset {
                Value::Null
            } else if is_canonical {
                text.into()
            } else {
                format_time(time, decimals).into()
            })
        }
        _ => Err(Refusal::Text(format!(
            "parsing time {text:?} as {layout:?}: cannot parse {text:?} as \"2006\""
        ))),
    }
}

/// Go reads fewer spellings than jiff: capital letters only, no leap second, and in a MicroTime exactly six decimals.
fn has_layout(text: &str, decimals: usize) -> bool {
    let fits = |text: &str, layout: &str| {
        let same = |(sent, wanted): (u8, u8)| sent == wanted || (wanted == b'0' && sent.is_ascii_digit());
        text.len() == layout.len() && text.bytes().zip(layout.bytes()).all(same)
    };
    let Some((whole, rest)) = text.split_at_checked(19) else { return false };
    let fraction = rest.strip_prefix(['.', ',']).unwrap_or(rest);
    let zone = fraction.trim_start_matches(|letter: char| letter.is_ascii_digit());
    fits(whole, "0000-00-00T00:00:00")
        && !whole.ends_with("60")
        && (decimals == 0 || fraction.len() - zone.len() == decimals)
        && ["Z", "+00:00", "-00:00"].iter().any(|layout| fits(zone, layout))
}

/// RFC 3339 in UTC, the excess precision cut off.
pub fn format_time(time: Timestamp, decimals: usize) -> String {
    match decimals {
        0 => time.strftime("%Y-%m-%dT%H:%M:%SZ").to_string(),
        _ => {
            let micros = time.subsec_nanosecond().rem_euclid(1_000_000_000) / 1000;
            format!("{}.{micros:06}Z", time.strftime("%Y-%m-%dT%H:%M:%S"))
        }
    }
}

fn quantity(node: Node) -> Result<Value, Refusal> {
    let text = match node {
        Node::String(text) => text,
        Node::Number(number) => number.to_string(),
        Node::Null | Node::Bool(_) | Node::Array(_) | Node::Object(_) => {
            return Err(Refusal::Text(QUANTITY_FORM.to_owned()));
        }
    };
    match Quantity::parse(text.trim_matches(' ')) {
        Ok(quantity) => Ok(Value::String(quantity.to_string())),
        Err(_) => Err(Refusal::Text(QUANTITY_FORM.to_owned())),
    }
}
