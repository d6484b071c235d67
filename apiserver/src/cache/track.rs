//! Finds the cached objects of one kind that changed since the last call. It reads their events, or else compares pointers with a list.
//!
//! Contract: after [`Tracker::changes`] returned, its caller has seen every object at the revision that it had
//! at some moment after the call began. An equal version means nothing to do, which is the usual case.
//! Objects are told apart as the cache holds them, not by revision: that of a restored store may come again.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use balsa_kinds::kinds::{self, Kind};
use smol_str::SmolStr;

use super::{ApiObject, EventKind, Position, Reader};

pub enum Change {
    Put(Arc<ApiObject>),
    Removed { namespace: SmolStr, name: SmolStr },
}

pub struct Tracker {
    kind: &'static Kind,
    seen_version: Option<u64>,
    position: Option<Position>,
    /// Weak, so that nothing is kept that the cache has dropped.
    seen: BTreeMap<SmolStr, Weak<ApiObject>>,
}

impl Tracker {
    /// `plural` must be a served kind of version v1.
    pub fn new(group: &str, plural: &str) -> Self {
        let kind =
            kinds::lookup(group, "v1", plural).expect("the table of kinds holds every kind tracked here");
        Self { kind, seen_version: None, position: None, seen: BTreeMap::new() }
    }

    pub fn is_current(&self, reader: &dyn Reader) -> bool {
        self.seen_version == Some(reader.version(self.kind))
    }

    pub fn changes(&mut self, reader: &dyn Reader) -> Vec<Change> {
        // Read before the listing: a change between the two is then seen twice, never missed.
        let version = reader.version(self.kind);
        if self.seen_version == Some(version) {
            return Vec::new();
        }
        self.seen_version = Some(version);
        // The last entry of a key counts.
        let mut newest = BTreeMap::new();
        if let Some(events) = reader.events_from(self.kind, &mut self.position) {
            newest.extend(events.iter().map(|event| {
                (event.object.key(), (event.kind != EventKind::Deleted).then(|| event.object.clone()))
            }));
        } else {
            newest.extend(self.seen.keys().map(|key| (key.clone(), None)));
            newest
                .extend(reader.objects(self.kind, "").into_iter().map(|object| (object.key(), Some(object))));
        }
        let mut changes =
            Vec::from_iter(newest.into_iter().filter_map(|(key, object)| self.note(key, object)));
        // A new object may have taken over what a removed one held.
        changes.sort_by_key(|change| matches!(change, Change::Put(_)));
        changes
    }

    fn note(&mut self, key: SmolStr, object: Option<Arc<ApiObject>>) -> Option<Change> {
        let Some(object) = object else {
            let (namespace, name) = key.split_once('/').unwrap_or(("", &key));
            return self
                .seen
                .remove(&key)
                .map(|_| Change::Removed { namespace: namespace.into(), name: name.into() });
        };
        let known = self.seen.insert(key, Arc::downgrade(&object));
        known.is_none_or(|known| known.as_ptr() != Arc::as_ptr(&object)).then_some(Change::Put(object))
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use std::collections::BTreeMap;

    use serde_json::json;

    use super::*;
    use crate::cache::object::object_key;

    /// Services with one node port each, by `namespace/name`.
    #[derive(Default)]
    pub struct Services {
        objects: BTreeMap<SmolStr, Arc<ApiObject>>,
        version: u64,
    }

    impl Services {
        /// Removes the service if `port` is `None`.
        pub fn set(&mut self, key: &str, port: Option<u16>) {
            self.version += 1;
            let Some(port) = port else { return drop(self.objects.remove(key)) };
            let (namespace, name) = key.split_once('/').expect("a key");
            let value = json!({
                "apiVersion": "v1", "kind": "Service",
                "metadata": {"namespace": namespace, "name": name}, "spec": {"ports": [{"nodePort": port}]},
            });
            let kind = kinds::lookup("", "v1", "services").expect("a kind");
            let object = ApiObject::with_value(kind, &value, crate::cache::encode::stored(&value), 1);
            self.objects.insert(key.into(), Arc::new(object.expect("an object")));
        }
    }

    impl Reader for Services {
        crate::cache::released_reads!();

        fn object(&self, _: &Kind, namespace: &str, name: &str) -> Option<Arc<ApiObject>> {
            self.objects.get(&object_key(namespace, name)).cloned()
        }

        fn objects(&self, _: &Kind, _: &str) -> Vec<Arc<ApiObject>> {
            self.objects.values().cloned().collect()
        }

        fn version(&self, _: &Kind) -> u64 {
            self.version
        }
    }

    #[test]
    fn only_changed_objects_are_reported() {
        let (mut services, mut tracker) = (Services::default(), Tracker::new("", "services"));
        for step in ["+a-b/x +a/x +a/z +b/x", "", "-a-b/x +a/y", "-a/y -b/x +a/z", "+a-b/x +c/x", "-a/x -a/z"]
        {
            for (sign, key) in step.split_whitespace().map(|word| word.split_at(1)) {
                services.set(key, (sign == "+").then_some(1));
            }
            let words = tracker.changes(&services).into_iter().map(|change| match change {
                Change::Put(object) => format!("+{}", object.key()),
                Change::Removed { namespace, name } => format!("-{namespace}/{name}"),
            });
            assert_eq!(words.collect::<Vec<_>>().join(" "), step);
        }
    }
}
