//! Finds sets of values by a key or by a label.
//!
//! An empty set takes no memory.

use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet};

use balsa_machinery::labels::Labels;

pub struct Index<K, V>(BTreeMap<K, BTreeSet<V>>);

/// Labels of which an object must have one to match a selector. `None` if the selector demands no such label.
pub type Anchors<'a> = Option<Vec<(&'a str, &'a str)>>;

/// Values filed under labels.
pub struct LabelIndex<V> {
    by_label: BTreeMap<String, Index<String, V>>,
    unanchored: BTreeSet<V>,
}

impl<K, V> Default for Index<K, V> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<K: Ord, V: Ord> Index<K, V> {
    pub fn insert(&mut self, key: K, value: V) {
        self.0.entry(key).or_default().insert(value);
    }

    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q, value: &V)
    where
        K: Borrow<Q>,
    {
        let Some(values) = self.0.get_mut(key) else { return };
        values.remove(value);
        if values.is_empty() {
            self.0.remove(key);
        }
    }

    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> std::collections::btree_set::Iter<'_, V>
    where
        K: Borrow<Q>,
    {
        self.0.get(key).map(BTreeSet::iter).unwrap_or_default()
    }
}

impl<V> Default for LabelIndex<V> {
    fn default() -> Self {
        Self { by_label: BTreeMap::new(), unanchored: BTreeSet::new() }
    }
}

impl<V: Ord + Clone> LabelIndex<V> {
    pub fn insert(&mut self, anchors: Anchors<'_>, item: &V) {
        if anchors.is_none() {
            self.unanchored.insert(item.clone());
        }
        for (key, value) in anchors.into_iter().flatten() {
            self.by_label.entry(key.to_owned()).or_default().insert(value.to_owned(), item.clone());
        }
    }

    pub fn remove(&mut self, anchors: Anchors<'_>, item: &V) {
        self.unanchored.remove(item);
        for (key, value) in anchors.into_iter().flatten() {
            let Some(values) = self.by_label.get_mut(key) else { continue };
            values.remove(value, item);
            if values.0.is_empty() {
                self.by_label.remove(key);
            }
        }
    }

    pub fn get(&self, key: &str, value: &str) -> std::collections::btree_set::Iter<'_, V> {
        self.by_label.get(key).map(|values| values.get(value)).unwrap_or_default()
    }

    /// The values whose selector may match `labels`, as several runs that are each in order.
    pub fn candidates(&self, labels: Option<&Labels>) -> impl Iterator<Item = impl Iterator<Item = &V>> {
        let anchored = labels.into_iter().flatten().map(|(key, value)| self.get(key, value));
        anchored.chain([self.unanchored.iter()])
    }
}
