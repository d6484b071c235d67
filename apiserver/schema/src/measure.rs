//! Measures the depth and size of a JSON value.
//!
//! The walks recurse: values are at most [`limits::NESTING`] deep, by the decoder and by the patches.

use std::collections::BTreeMap;
use std::io;

use balsa_base::blocking::in_place;
use serde_json::Value;
use serde_json::value::RawValue;

use crate::limits;

/// Go's words for it.
pub const TOO_DEEP: &str = "exceeded max depth";

/// Objects and arrays inside each other; 0 for a scalar.
pub fn depth(value: &Value) -> usize {
    match value {
        Value::Array(items) => 1 + items.iter().map(depth).max().unwrap_or(0),
        Value::Object(members) => 1 + members.values().map(depth).max().unwrap_or(0),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => 0,
    }
}

/// Values in a value, itself included.
pub(crate) fn count(value: &Value) -> usize {
    match value {
        Value::Array(items) => 1 + items.iter().map(count).sum::<usize>(),
        Value::Object(members) => 1 + members.values().map(count).sum::<usize>(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => 1,
    }
}

/// Length of the JSON text, without making it.
pub fn json_bytes(value: &Value) -> usize {
    struct Counter(usize);
    impl io::Write for Counter {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0 += bytes.len();
            Ok(bytes.len())
        }
        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }
    let mut counter = Counter(0);
    serde_json::to_writer(&mut counter, value).expect("counting cannot fail");
    counter.0
}

/// Runs work that is about linear in the size of the objects. If they are large, the thread's other tasks move to another one.
pub fn aside_if_large<'v, R>(
    objects: impl IntoIterator<Item = Option<&'v Value>>,
    work: impl FnOnce() -> R,
) -> R {
    if is_large(objects) { in_place(work) } else { work() }
}

pub(crate) fn is_large<'v>(objects: impl IntoIterator<Item = Option<&'v Value>>) -> bool {
    let mut room = limits::INLINE_OBJECT_BYTES;
    !objects.into_iter().flatten().all(|object| fits(object, &mut room))
}

/// The same for work on a request's body.
pub(crate) fn aside_if_long<R>(body: &[u8], work: impl FnOnce() -> R) -> R {
    if body.len() <= limits::INLINE_OBJECT_BYTES { work() } else { in_place(work) }
}

/// Takes about the length of its JSON out of `room`, and stops as soon as that is used up.
fn fits(value: &Value, room: &mut usize) -> bool {
    const VALUE_BYTES: usize = 16;
    *room = room.saturating_sub(VALUE_BYTES + value.as_str().map_or(0, str::len));
    *room > 0
        && match value {
            Value::Array(items) => items.iter().all(|item| fits(item, room)),
            Value::Object(members) => members.values().all(|member| fits(member, room)),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => true,
        }
}

/// Parses a list or a table, which nests a few levels deeper than the objects in it, and so deeper than `serde_json` reads.
pub fn parse_wrapped(json: &[u8]) -> serde_json::Result<Value> {
    /// `{"rows": [{"object": …}]}`
    const WRAPPERS: usize = 3;
    fn parse(json: &[u8], wrappers: usize) -> serde_json::Result<Value> {
        let part = |part: &RawValue| parse(part.get().as_bytes(), wrappers - 1);
        match serde_json::from_slice(json) {
            Err(_) if wrappers > 0 && json.starts_with(b"[") => {
                serde_json::from_slice::<Vec<&RawValue>>(json)?.into_iter().map(part).collect()
            }
            Err(_) if wrappers > 0 => {
                let members: BTreeMap<String, &RawValue> = serde_json::from_slice(json)?;
                members.into_iter().map(|(name, member)| Ok((name, part(member)?))).collect()
            }
            parsed => parsed,
        }
    }
    parse(json, WRAPPERS)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The only worker thread waits for another task, which can only run if the work has left that thread.
    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn other_tasks_run_during_work_on_a_large_object() {
        let work = tokio::spawn(async {
            let (sender, receiver) = std::sync::mpsc::channel();
            tokio::spawn(async move { sender.send(()) });
            let large = Value::from(vec![0; 20_000]);
            aside_if_large([Some(&large)], || receiver.recv_timeout(std::time::Duration::from_secs(120)))
        });
        assert_eq!(work.await.unwrap(), Ok(()));
    }
}
