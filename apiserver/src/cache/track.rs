//! What changed in the cache for one kind since the last look.
//!
//! Contract: after [`Tracker::changes`] returned, its caller has seen every object at the revision that it had
//! at some moment after the call began. An equal version means nothing to do, which is the usual case.
//! Objects are told apart as the cache holds them, not by revision: that of a restored store may come again.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use smol_str::SmolStr;

use crate::cache::{CachedObject, Reader};
use crate::kinds::{self, Kind};

pub enum Change {
    Put(Arc<CachedObject>),
    Removed { namespace: SmolStr, name: SmolStr },
}

pub struct Tracker {
    kind: &'static Kind,
    seen_version: Option<u64>,
    /// By namespace and name. Weak: nothing is kept that the cache has let go.
    seen: HashMap<(SmolStr, SmolStr), Weak<CachedObject>>,
}

impl Tracker {
    /// `plural` must be a served kind of version v1.
    pub fn new(group: &str, plural: &str) -> Self {
        let kind =
            kinds::lookup(group, "v1", plural).expect("the table of kinds holds every kind tracked here");
        Self { kind, seen_version: None, seen: HashMap::new() }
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
        let objects = reader.list(self.kind, "");
        let mut before = std::mem::take(&mut self.seen);
        let mut changes = Vec::new();
        for object in objects {
            let key = (object.namespace.clone(), object.name.clone());
            let known = before.remove(&key);
            self.seen.insert(key, Arc::downgrade(&object));
            if !known.is_some_and(|known| std::ptr::eq(known.as_ptr(), Arc::as_ptr(&object))) {
                changes.push(Change::Put(object));
            }
        }
        changes.extend(before.into_keys().map(|(namespace, name)| Change::Removed { namespace, name }));
        self.seen_version = Some(version);
        changes
    }
}
