//! How many watches are told of a change: those of a whole resource, of a namespace, and of one object.
//!
//! Kept by hashes, so that looking costs a write no allocation. Two things with one hash count as one; it is an estimate.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;

use balsa_schema::error::GroupResource;
use parking_lot::Mutex;

use crate::request::RequestInfo;

#[derive(Clone, Default)]
pub struct Watchers {
    hasher: RandomState,
    open: Arc<Mutex<HashMap<u64, u32>>>,
}

/// One open watch.
pub struct Watched {
    open: Arc<Mutex<HashMap<u64, u32>>>,
    place: u64,
}

impl Watchers {
    /// Counts a watch until the result is dropped. `namespace` and `name` are empty where it is about all.
    pub(super) fn count(&self, resource: &GroupResource, namespace: &str, name: &str) -> Watched {
        let place = self.place((&resource.group, &resource.resource), namespace, name);
        *self.open.lock().entry(place).or_default() += 1;
        Watched { open: self.open.clone(), place }
    }

    pub(super) fn interested(&self, info: &RequestInfo) -> u32 {
        let (namespace, name) = (info.namespace.as_str(), info.name.as_str());
        let resource = (info.api_group.as_str(), info.resource.as_str());
        let places = [
            Some(self.place(resource, "", "")),
            (!namespace.is_empty()).then(|| self.place(resource, namespace, "")),
            (!name.is_empty()).then(|| self.place(resource, namespace, name)),
        ];
        let open = self.open.lock();
        places.iter().flatten().filter_map(|place| open.get(place)).sum()
    }

    fn place(&self, resource: (&str, &str), namespace: &str, name: &str) -> u64 {
        self.hasher.hash_one((resource, namespace, name))
    }
}

impl Drop for Watched {
    fn drop(&mut self) {
        let mut open = self.open.lock();
        if let Some(count) = open.get_mut(&self.place) {
            *count -= 1;
            if *count == 0 {
                open.remove(&self.place);
            }
        }
    }
}
