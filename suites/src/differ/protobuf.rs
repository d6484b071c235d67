//! Reads a protobuf reply without its schema, into JSON whose keys are field numbers.
//!
//! A field that occurs once with a zero value is left out: Go writes those, and Balsa need not. The request
//! `update-protobuf` finds a zero that does matter, because its loss changes the object.

use std::collections::BTreeMap;

use prost::encoding::decode_varint;
use serde_json::{Value, json};

use super::limits;

/// `is_text` names strings that must not be tried as messages, as random ones would parse only now and then.
pub(super) fn read(body: &[u8], is_text: &dyn Fn(&str) -> bool) -> Option<Value> {
    message(body.strip_prefix(b"k8s\0")?, is_text, 0)
}

fn message(mut bytes: &[u8], is_text: &dyn Fn(&str) -> bool, depth: usize) -> Option<Value> {
    let mut fields: BTreeMap<u64, Vec<Value>> = BTreeMap::new();
    while !bytes.is_empty() {
        let tag = decode_varint(&mut bytes).ok()?;
        let value = match tag & 7 {
            0 => json!(decode_varint(&mut bytes).ok()?.cast_signed()),
            1 => json!(f64::from_le_bytes(bytes.split_off(..8)?.try_into().ok()?)),
            2 => {
                let length = usize::try_from(decode_varint(&mut bytes).ok()?).ok()?;
                delimited(bytes.split_off(..length)?, is_text, depth + 1)
            }
            _ => return None,
        };
        fields.entry(tag >> 3).or_default().push(value);
    }
    let members = fields.into_iter().filter_map(|(number, mut values)| {
        let value = if values.len() == 1 { values.remove(0) } else { Value::Array(values) };
        (value != 0 && value != json!({})).then(|| (number.to_string(), value))
    });
    Some(Value::Object(members.collect()))
}

/// A string, embedded JSON or a message. The wire does not say which, but equal bytes get the same guess.
fn delimited(bytes: &[u8], is_text: &dyn Fn(&str) -> bool, depth: usize) -> Value {
    let text = String::from_utf8_lossy(bytes);
    // Messages whose first field has a number below 4 start with a control character.
    let is_short_word = (1..32).contains(&bytes.len()) && bytes.iter().all(u8::is_ascii_graphic);
    if bytes.starts_with(b"{")
        && let Ok(embedded) = serde_json::from_slice::<Value>(bytes)
    {
        return json!({ "json": embedded });
    }
    if is_short_word || is_text(&text) || depth > limits::PROTOBUF_DEPTH {
        return text.into();
    }
    message(bytes, is_text, depth).unwrap_or_else(|| text.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn written_zeros_equal_absent_fields() {
        let with_zeros = read(b"k8s\0\x12\x0b\x0a\x03web\x12\x00\x18\x00\x20\x07", &|_| false);
        assert_eq!(with_zeros, Some(json!({ "2": { "1": "web", "4": 7 } })));
        assert_eq!(with_zeros, read(b"k8s\0\x12\x07\x0a\x03web\x20\x07", &|_| false));
    }

    #[test]
    fn a_truncated_message_is_refused() {
        assert_eq!(read(b"k8s\0\x12\x07\x0a", &|_| false), None);
    }
}
