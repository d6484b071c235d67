//! Stores the objects of one kind, by key and in groups.

use std::collections::HashMap;
use std::sync::Arc;

use balsa_client::ObjectKey;

use crate::index::Index;

pub struct Table<K> {
    by_key: HashMap<ObjectKey, Arc<K>>,
    groups: Index<String, ObjectKey>,
    group_of: fn(&K) -> Option<String>,
}

impl<K> Table<K> {
    pub fn new(group_of: fn(&K) -> Option<String>) -> Self {
        Self { by_key: HashMap::new(), groups: Index::default(), group_of }
    }

    pub fn get(&self, key: &ObjectKey) -> Option<&Arc<K>> {
        self.by_key.get(key)
    }

    /// For kinds without namespaces.
    pub fn named(&self, name: &str) -> Option<&Arc<K>> {
        self.get(&ObjectKey::new("", name))
    }

    pub fn group(&self, group: &str) -> impl ExactSizeIterator<Item = &Arc<K>> + use<'_, K> {
        self.groups.get(group).map(|key| &self.by_key[key])
    }

    pub fn set(&mut self, key: ObjectKey, object: Option<Arc<K>>) {
        if let Some(group) = self.by_key.remove(&key).and_then(|old| (self.group_of)(&old)) {
            self.groups.remove(&group, &key);
        }
        let Some(object) = object else { return };
        if let Some(group) = (self.group_of)(&object) {
            self.groups.insert(group, key.clone());
        }
        self.by_key.insert(key, object);
    }
}
