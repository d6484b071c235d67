//! Hands the objects that this server writes to its cache, which then need not parse them when the store's watch returns them.
//!
//! The watch still decides what the cache holds: an object is used only for an event with the same key and bytes.

use std::collections::HashMap;

use bytes::Bytes;
use smol_str::SmolStr;

use super::ApiObject;
use crate::limits::OWN_WRITES_BYTES;

#[derive(Default)]
pub(super) struct OwnWrites {
    objects: HashMap<SmolStr, ApiObject>,
    bytes: usize,
}

impl OwnWrites {
    pub fn add(&mut self, object: ApiObject) {
        self.bytes += object.size();
        self.bytes -= self.objects.insert(object.key(), object).map_or(0, |replaced| replaced.size());
        // Failed writes have no event, and leave only this way.
        if self.bytes > OWN_WRITES_BYTES {
            *self = Self::default();
        }
    }

    pub fn take(&mut self, key: &str, stored: &Bytes, revision: u64) -> Option<ApiObject> {
        let object = self.objects.remove(key)?;
        self.bytes -= object.size();
        object.confirmed(stored, revision)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_bytes_are_taken_and_failed_writes_do_not_pile_up() {
        let object = |name: usize, data: &str| {
            let value = serde_json::json!({"metadata": {"name": name.to_string()}, "data": {"a": data}});
            let kind = balsa_kinds::kinds::lookup("", "v1", "configmaps").unwrap();
            ApiObject::with_value(kind, &value, crate::cache::encode::stored(&value), 0).unwrap()
        };
        let mut writes = OwnWrites::default();
        for (stored, revision) in [("ours", Some(7)), ("another server's", None)] {
            writes.add(object(1, "ours"));
            assert_eq!(
                writes.take("1", &object(1, stored).json(), 7).map(|object| object.revision),
                revision
            );
        }
        (0..10).for_each(|name| writes.add(object(name, &"x".repeat(OWN_WRITES_BYTES / 4))));
        assert!(writes.objects.len() < 4);
    }
}
