//! Reading JSON objects by pointer. What is absent, or is not of the expected shape, reads as empty.

use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;

use super::Quantity;

/// As [`Value::pointer`], which allocates twice for each segment.
pub fn at<'v>(value: &'v Value, pointer: &str) -> Option<&'v Value> {
    let Some(path) = pointer.strip_prefix('/').filter(|path| !path.contains('~')) else {
        return value.pointer(pointer);
    };
    let (name, rest) = path.split_at(path.bytes().position(|byte| byte == b'/').unwrap_or(path.len()));
    match value {
        Value::Object(members) => at(members.get(name)?, rest),
        _ => value.pointer(pointer),
    }
}

/// Returns the object with `null` for its managed fields, which cost as much to decode as all the rest. `None` if it has none.
pub fn without_managed_fields(json: &[u8]) -> Option<Vec<u8>> {
    #[derive(Deserialize)]
    struct Object<'a> {
        #[serde(borrow)]
        metadata: Metadata<'a>,
    }
    #[derive(Deserialize)]
    struct Metadata<'a> {
        #[serde(borrow, rename = "managedFields")]
        managers: &'a RawValue,
    }
    let managers = serde_json::from_slice::<Object>(json).ok()?.metadata.managers.get();
    let start = managers.as_ptr().addr() - json.as_ptr().addr();
    Some([&json[..start], b"null", &json[start + managers.len()..]].concat())
}

/// The string at a JSON pointer, `""` if absent.
pub fn text<'v>(value: &'v Value, pointer: &str) -> &'v str {
    at(value, pointer).and_then(Value::as_str).unwrap_or_default()
}

pub fn int(value: &Value, pointer: &str) -> Option<i64> {
    at(value, pointer).and_then(Value::as_i64)
}

pub fn flag(value: &Value, pointer: &str) -> bool {
    at(value, pointer).and_then(Value::as_bool).unwrap_or(false)
}

/// The array at a JSON pointer, empty if absent.
pub fn items<'v>(value: &'v Value, pointer: &str) -> &'v [Value] {
    at(value, pointer).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// The object's entries at a JSON pointer, none if absent.
pub fn entries<'v>(value: &'v Value, pointer: &str) -> impl Iterator<Item = (&'v String, &'v Value)> {
    at(value, pointer).and_then(Value::as_object).into_iter().flatten()
}

/// A quantity is a string, or a bare number.
pub fn quantity(value: &Value) -> Option<Quantity> {
    match value {
        Value::String(text) => Quantity::parse(text).ok(),
        Value::Number(number) => Quantity::parse(&number.to_string()).ok(),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pointers_read_as_in_serde_json() {
        let value = serde_json::json!({ "a": { "b": [1, { "c": 2 }], "": 3, "x/y": 4 } });
        for pointer in ["", "a", "/", "/a", "/a/", "/a/b/1/c", "/a/b/01", "/a/x~1y", "/a/z", "/a/b/0/c"] {
            assert_eq!(at(&value, pointer), value.pointer(pointer), "{pointer}");
        }
    }
}
