//! The keys, indexes and revisions of a table. None of it depends on the kind, so it is compiled once.
//!
//! Each row owns a [`Slot`], under which the table keeps its object. A removed row's slot goes to the next new row.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use balsa_client::ObjectKey;
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, ObjectMeta};
use tokio::time::Instant;

use crate::object::{key_of, revision_of};

/// Index: each label of the object, as [`label_pair`] writes it. `Table::selected` uses it where a table has it.
pub const LABEL: &str = "label";

/// A position in the table's list of objects. A slot that was never used is the next one after all others.
pub type Slot = usize;

#[derive(Default)]
pub struct Rows {
    by_key: BTreeMap<Arc<ObjectKey>, Row>,
    by_index: HashMap<(&'static str, String), BTreeSet<Arc<ObjectKey>>>,
    free_slots: Vec<Slot>,
    seen_revision: u64,
    /// When the feed began anew, while it still tells what exists.
    listing_since: Option<Instant>,
    /// When the feed began the last list that it finished, if it ever began anew.
    listed_since: Option<Instant>,
}

#[derive(Clone, Copy)]
pub struct Row {
    pub slot: Slot,
    revision: u64,
    /// By our clock, so that a judgement of silence does not depend on the clock of the silent.
    pub changed_at: Timestamp,
}

impl Rows {
    pub fn find(&self, key: &ObjectKey) -> Option<Row> {
        self.by_key.get(key).copied()
    }

    pub fn len(&self) -> usize {
        self.by_key.len()
    }

    pub fn keys(&self) -> Vec<ObjectKey> {
        self.by_key.keys().map(|key| ObjectKey::clone(key)).collect()
    }

    pub fn keys_in(&self, namespace: &str) -> Vec<Arc<ObjectKey>> {
        self.range(namespace).map(|(key, _)| key.clone()).collect()
    }

    /// Like every list of slots, this is ordered by key.
    pub fn all(&self) -> Vec<Slot> {
        self.by_key.values().map(|row| row.slot).collect()
    }

    pub fn in_namespace(&self, namespace: &str) -> Vec<Slot> {
        self.range(namespace).map(|(_, row)| row.slot).collect()
    }

    pub fn by_index(&self, index: &'static str, value: &str) -> Vec<Slot> {
        self.slots(self.by_index.get(&(index, value.to_owned())).into_iter().flatten())
    }

    pub fn count(&self, index: &'static str, value: &str) -> usize {
        self.by_index.get(&(index, value.to_owned())).map_or(0, BTreeSet::len)
    }

    /// The rows that meet the narrowest requirement of `selector`, by the index [`LABEL`]. `None` if no requirement names values.
    pub fn with_rarest_label(&self, namespace: &str, selector: &LabelSelector) -> Option<Vec<Slot>> {
        let equal =
            selector.match_labels.iter().flatten().map(|(name, value)| (name, std::slice::from_ref(value)));
        let among = selector.match_expressions.iter().flatten().filter(|rule| rule.operator == "In");
        let among = among.map(|rule| (&rule.key, rule.values.as_deref().unwrap_or_default()));
        let sets = |(name, values): (&String, &[String])| -> Vec<_> {
            values
                .iter()
                .filter_map(|value| self.by_index.get(&(LABEL, label_pair(namespace, name, value))))
                .collect()
        };
        let rarest = equal
            .chain(among)
            .map(sets)
            .min_by_key(|sets| sets.iter().map(|set| set.len()).sum::<usize>())?;
        let keys: BTreeSet<_> = rarest.into_iter().flatten().collect();
        Some(self.slots(keys.into_iter()))
    }

    pub fn seen_revision(&self) -> u64 {
        self.seen_revision
    }

    pub fn is_listed_since(&self, moment: Instant) -> bool {
        self.listed_since.is_some_and(|began| began > moment)
    }

    pub fn restart(&mut self) {
        self.seen_revision = 0;
        self.listing_since = Some(Instant::now());
    }

    pub fn finish_list(&mut self, revision: u64) {
        self.seen_revision = revision;
        if let Some(began) = self.listing_since.take() {
            self.listed_since = Some(began);
        }
    }

    /// Adds or updates the row of an object. The caller must then [`Rows::reindex`] it under the returned key.
    pub fn put(&mut self, meta: &ObjectMeta, now: Timestamp) -> (Arc<ObjectKey>, Slot) {
        let key = key_of(meta);
        let revision = revision_of(meta);
        self.saw(revision);
        let (key, slot) = match self.by_key.get_key_value(&key) {
            // A relist repeats what is known: that is no change.
            Some((shared, row)) if row.revision == revision => return (shared.clone(), row.slot),
            Some((shared, row)) => (shared.clone(), row.slot),
            None => (Arc::new(key), self.free_slots.pop().unwrap_or(self.by_key.len())),
        };
        self.by_key.insert(key.clone(), Row { slot, revision, changed_at: now });
        (key, slot)
    }

    /// Removes the row of an object. The caller must then empty the slot, and [`Rows::reindex`] the returned key.
    pub fn remove(&mut self, meta: &ObjectMeta) -> Option<(Arc<ObjectKey>, Slot)> {
        self.saw(revision_of(meta));
        let (key, row) = self.by_key.remove_entry(&key_of(meta))?;
        self.free_slots.push(row.slot);
        Some((key, row.slot))
    }

    pub fn reindex(
        &mut self,
        index: &'static str,
        key: &Arc<ObjectKey>,
        before: Vec<String>,
        after: Vec<String>,
    ) {
        if before == after {
            return;
        }
        for value in before {
            let entry = (index, value);
            let Some(keys) = self.by_index.get_mut(&entry) else { continue };
            keys.remove(key);
            if keys.is_empty() {
                self.by_index.remove(&entry);
            }
        }
        for value in after {
            self.by_index.entry((index, value)).or_default().insert(key.clone());
        }
    }

    fn slots<'a>(&self, keys: impl Iterator<Item = &'a Arc<ObjectKey>>) -> Vec<Slot> {
        keys.filter_map(|key| self.find(key)).map(|row| row.slot).collect()
    }

    fn range(&self, namespace: &str) -> impl Iterator<Item = (&Arc<ObjectKey>, &Row)> {
        self.by_key
            .range::<ObjectKey, _>(ObjectKey::new(namespace, "")..)
            .take_while(move |(key, _)| key.namespace == namespace)
    }

    fn saw(&mut self, revision: u64) {
        // A list comes in the order of keys: its revisions say nothing before its end.
        if self.listing_since.is_none() {
            self.seen_revision = self.seen_revision.max(revision);
        }
    }
}

pub fn label_pair(namespace: &str, name: &str, value: &str) -> String {
    [namespace, "/", name, "=", value].concat()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::object::meta_of;

    #[test]
    fn a_row_keeps_its_slot_and_a_free_slot_is_used_first() {
        let meta = |name: &str| meta_of(&ObjectKey::new("n", name));
        let put = |rows: &mut Rows, name| rows.put(&meta(name), Timestamp::UNIX_EPOCH).1;
        let mut rows = Rows::default();
        assert_eq!(["c", "b", "a", "b"].map(|name| put(&mut rows, name)), [0, 1, 2, 1]);
        assert_eq!(rows.remove(&meta("c")).map(|(_, slot)| slot), Some(0));
        assert_eq!(rows.remove(&meta("c")), None);
        assert_eq!(["e", "d"].map(|name| put(&mut rows, name)), [0, 3]);
        assert_eq!(rows.all(), [2, 1, 3, 0]);
    }
}
