//! JSON patch (RFC 6902), as kube-apiserver's library applies it, and with its error texts.
//!
//! That library departs from the RFC, and clients rely on it: an absent member of an object reads as null, so `replace` adds it,
//! and a negative index counts from the end of a list.
//!
//! A patch is small, what it makes need not be: each operation can copy or nest what the ones before it made. So copies
//! are counted, and no operation may nest deeper than bodies do. Walks over values rely on that depth.

use serde::Deserialize;
use serde_json::Value;

use super::{decoded, unprocessable};
use crate::error::ApiError;
use crate::{Gvk, limits, measure};

#[derive(Deserialize)]
struct Operation {
    #[serde(default)]
    op: String,
    path: Option<String>,
    from: Option<String>,
    value: Option<Value>,
}

/// The kind does not matter here; the parameter is there so that all patches are called alike.
pub fn json<'k>(_kind: impl Into<Gvk<'k>>, old: &Value, patch: &[u8]) -> Result<Value, ApiError> {
    let operations = decoded(patch, "jsonpatch.Patch", |patch| patch.is_array() || patch.is_null())?;
    let operations: Option<Vec<Operation>> = serde_json::from_value(operations)
        .map_err(|error| ApiError::bad_request(format!("error decoding patch: {error}")))?;
    let operations = operations.unwrap_or_default();
    if operations.len() > limits::PATCH_OPERATIONS {
        return Err(ApiError::new(
            413,
            "RequestEntityTooLarge",
            format!(
                "Request entity too large: The allowed maximum operations in a JSON patch is {}, got {}",
                limits::PATCH_OPERATIONS,
                operations.len()
            ),
            None,
        ));
    }
    let mut patched =
        Patched { document: old.clone(), copied_bytes: 0, moved_values: 0, shifted_elements: 0 };
    for operation in operations {
        patched.run(operation).map_err(unprocessable)?;
    }
    Ok(patched.document)
}

struct Patched {
    document: Value,
    /// Size of all copies so far, as JSON.
    copied_bytes: usize,
    /// Values in all that was moved to a deeper place so far.
    moved_values: usize,
    /// Elements that had to make room for others, or close a gap, so far.
    shifted_elements: usize,
}

impl Patched {
    fn run(&mut self, operation: Operation) -> Result<(), String> {
        let Operation { op, path, from, value } = operation;
        let path = path.ok_or_else(|| format!("{op} operation failed to decode path: missing value"))?;
        let from = from.unwrap_or_default();
        let value = value.unwrap_or(Value::Null);
        match op.as_str() {
            "add" => {
                check_nesting(&path, measure::depth(&value))?;
                self.add(&path, value)
            }
            "remove" => self.remove(&path).map(drop),
            "replace" => {
                check_nesting(&path, measure::depth(&value))?;
                replace(&mut self.document, &path, value)
            }
            "move" => self.move_value(&from, &path),
            "copy" => self.copy(&from, &path),
            "test" => test(&mut self.document, &path, &value),
            other => Err(format!("Unexpected kind: {other}")),
        }
    }

    fn move_value(&mut self, from: &str, path: &str) -> Result<(), String> {
        let value = self.remove(from)?;
        if steps(path) > steps(from) {
            self.moved_values += measure::count(&value);
            if self.moved_values > limits::PATCH_MOVED_VALUES {
                return Err(format!(
                    "Unable to complete the move, more than {} values were moved",
                    limits::PATCH_MOVED_VALUES
                ));
            }
            check_nesting(path, measure::depth(&value))?;
        }
        self.add(path, value)
    }

    fn copy(&mut self, from: &str, path: &str) -> Result<(), String> {
        let missing =
            || format!("copy operation does not apply: doc is missing from path: {from:?}: missing value");
        let (container, key) = parent(&mut self.document, from).ok_or_else(missing)?;
        let value =
            member(container, &key).map_err(|why| format!("error in copy for from: '{from}': {why}"))?;
        self.copied_bytes += measure::json_bytes(value);
        if self.copied_bytes > limits::PATCH_COPIED_BYTES {
            return Err(format!(
                "Unable to complete the copy, the accumulated size increase of copy is {}, exceeding the limit {}",
                self.copied_bytes,
                limits::PATCH_COPIED_BYTES
            ));
        }
        check_nesting(path, measure::depth(value))?;
        let value = value.clone();
        self.add(path, value)
    }

    fn add(&mut self, path: &str, value: Value) -> Result<(), String> {
        match parent(&mut self.document, path) {
            Some((Value::Object(members), key)) => {
                members.insert(key, value);
                Ok(())
            }
            Some((Value::Array(items), key)) => {
                let at = if key == "-" { Ok(items.len()) } else { index(&key, items.len() + 1) };
                let at = at.map_err(|why| format!("error in add for path: '{path}': {why}"))?;
                shift(&mut self.shifted_elements, items.len() - at)?;
                items.insert(at, value);
                Ok(())
            }
            _ => Err(format!("add operation does not apply: doc is missing path: {path:?}: missing value")),
        }
    }

    fn remove(&mut self, path: &str) -> Result<Value, String> {
        let failed = |why: String| format!("error in remove for path: '{path}': {why}");
        match parent(&mut self.document, path) {
            Some((Value::Object(members), key)) => members
                .remove(&key)
                .ok_or_else(|| failed(format!("Unable to remove nonexistent key: {key}: missing value"))),
            Some((Value::Array(items), key)) => {
                let at = index(&key, items.len()).map_err(failed)?;
                shift(&mut self.shifted_elements, items.len() - at)?;
                Ok(items.remove(at))
            }
            _ => {
                Err(format!("remove operation does not apply: doc is missing path: {path:?}: missing value"))
            }
        }
    }
}

fn shift(shifted: &mut usize, elements: usize) -> Result<(), String> {
    *shifted += elements;
    if *shifted <= limits::PATCH_SHIFTED_ELEMENTS {
        return Ok(());
    }
    Err(format!("more than {} elements of lists had to be moved", limits::PATCH_SHIFTED_ELEMENTS))
}

/// Members and elements on the way to a place.
fn steps(path: &str) -> usize {
    path.matches('/').count()
}

fn check_nesting(path: &str, depth: usize) -> Result<(), String> {
    if steps(path) + depth <= limits::NESTING { Ok(()) } else { Err(measure::TOO_DEEP.to_owned()) }
}

fn replace(document: &mut Value, path: &str, value: Value) -> Result<(), String> {
    let missing = |what: &str| {
        format!("replace operation does not apply: doc is missing {what}: {path}: missing value")
    };
    if path.is_empty() {
        if !value.is_object() && !value.is_array() {
            return Err("replace operation value must be object or array".to_owned());
        }
        *document = value;
        return Ok(());
    }
    match parent(document, path) {
        Some((Value::Object(members), key)) => drop(members.insert(key, value)),
        Some((Value::Array(items), key)) => {
            let at = index(&key, items.len()).map_err(|_| missing("key"))?;
            items[at] = value;
        }
        _ => return Err(missing("path")),
    }
    Ok(())
}

fn test(document: &mut Value, path: &str, expected: &Value) -> Result<(), String> {
    let found = if path.is_empty() {
        &*document
    } else {
        let missing = || format!("test operation does not apply: is missing path: {path}: missing value");
        let (container, key) = parent(document, path).ok_or_else(missing)?;
        member(container, &key).map_err(|why| format!("error in test for path: '{path}': {why}"))?
    };
    if same(found, expected) { Ok(()) } else { Err(format!("testing value {path} failed: test failed")) }
}

/// Equality by value: `1` and `1.0` are the same number.
fn same(a: &Value, b: &Value) -> bool {
    match (a, b) {
        (Value::Number(a), Value::Number(b)) => a == b || a.as_f64() == b.as_f64(),
        (Value::Array(a), Value::Array(b)) => a.len() == b.len() && a.iter().zip(b).all(|(a, b)| same(a, b)),
        (Value::Object(a), Value::Object(b)) => {
            a.len() == b.len() && a.iter().all(|(key, a)| b.get(key).is_some_and(|b| same(a, b)))
        }
        _ => a == b,
    }
}

/// The object or list that holds the last step of the path, and that step.
fn parent<'d>(document: &'d mut Value, path: &str) -> Option<(&'d mut Value, String)> {
    let mut keys = path.strip_prefix('/')?.split('/').map(|key| key.replace("~1", "/").replace("~0", "~"));
    let last = keys.next_back()?;
    let container = keys.try_fold(document, |value, key| match value {
        Value::Object(members) => members.get_mut(&key),
        Value::Array(items) => {
            let at = index(&key, items.len()).ok()?;
            items.get_mut(at)
        }
        _ => None,
    })?;
    (container.is_object() || container.is_array()).then_some((container, last))
}

/// Null for an absent member of an object.
fn member<'d>(container: &'d Value, key: &str) -> Result<&'d Value, String> {
    match container {
        Value::Array(items) => Ok(&items[index(key, items.len())?]),
        object => Ok(&object[key]),
    }
}

/// A position below `bound`.
fn index(key: &str, bound: usize) -> Result<usize, String> {
    let number: isize = key.parse().map_err(|_| format!("value was not a proper array index: '{key}'"))?;
    let at = usize::try_from(number).ok().or_else(|| bound.checked_add_signed(number));
    at.filter(|at| *at < bound)
        .ok_or_else(|| format!("Unable to access invalid index: {key}: invalid index referenced"))
}
