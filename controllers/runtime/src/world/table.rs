//! A table: the objects of one kind as last seen, with indexes.
//!
//! In: one feed task, in the order of the watch. Out: reads from any planner.
//! Promised: when `seen_revision` is ≥ r, every change of this kind up to revision r is in the table. It falls only when the feed
//! begins anew, since a store that was restored from a snapshot goes back to earlier revisions.
//! Not promised: that two tables are at the same revision.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use balsa_client::{ObjectKey, Resource};
use balsa_machinery::labels::matches;
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use parking_lot::RwLock;
use tokio::sync::futures::Notified;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

use super::packed::{Decoded, StoreFn, Stored};
use crate::object::{key_of, namespace_of, revision_of};

/// Index: each label of the object, as [`label_pair`] writes it. [`Table::selected`] uses it where a table has it.
pub const LABEL: &str = "label";

/// Derives the values under which an object is found.
pub type IndexFn<K> = fn(&K) -> Vec<String>;

pub struct Table<K> {
    rows: RwLock<Rows<K>>,
    indexers: Vec<(&'static str, IndexFn<K>)>,
    store: StoreFn<K>,
    decoded: Decoded<K>,
    /// Counts applied changes, so that a reader can wait for the next one.
    changes: watch::Sender<u64>,
    changed: Notify,
    /// Whether a feed shows every object of the kind: then an own write will appear here, and can be waited for.
    whole: AtomicBool,
}

struct Row<K> {
    object: Stored<K>,
    revision: u64,
    /// By our clock, so that a judgement of silence does not depend on the clock of the silent.
    changed_at: Timestamp,
}

struct Rows<K> {
    by_key: BTreeMap<Arc<ObjectKey>, Row<K>>,
    by_index: HashMap<(&'static str, String), BTreeSet<Arc<ObjectKey>>>,
    seen_revision: u64,
    /// When the feed began anew, while it still tells what exists.
    listing_since: Option<Instant>,
    /// When the feed began the last list that it finished, if it ever began anew.
    listed_since: Option<Instant>,
}

impl<K> Rows<K> {
    fn in_namespace(&self, namespace: &str) -> impl Iterator<Item = (&Arc<ObjectKey>, &Row<K>)> {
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

impl<K: Resource> Table<K> {
    pub fn new(indexers: Vec<(&'static str, IndexFn<K>)>) -> Self {
        let rows = Rows {
            by_key: BTreeMap::new(),
            by_index: HashMap::new(),
            seen_revision: 0,
            listing_since: None,
            listed_since: None,
        };
        Self {
            rows: RwLock::new(rows),
            indexers,
            store: |_, object| Stored::Plain(object),
            decoded: Decoded::new(),
            changes: watch::Sender::new(0),
            changed: Notify::new(),
            whole: AtomicBool::new(false),
        }
    }

    /// Trades time for memory, as `packed.rs` describes.
    pub fn packed(self) -> Self {
        Self { store: Decoded::pack, ..self }
    }

    pub fn get(&self, namespace: &str, name: &str) -> Option<Arc<K>> {
        self.find(&ObjectKey::new(namespace, name))
    }

    pub fn find(&self, key: &ObjectKey) -> Option<Arc<K>> {
        Self::note_read(1);
        self.rows.read().by_key.get(key).map(|row| self.decoded.read(&row.object))
    }

    /// When, by our clock, the object was last seen to change.
    pub fn changed_at(&self, namespace: &str, name: &str) -> Option<Timestamp> {
        let key = ObjectKey::new(namespace, name);
        Self::note_read(1);
        self.rows.read().by_key.get(&key).map(|row| row.changed_at)
    }

    /// All objects, ordered by key.
    pub fn list(&self) -> Vec<Arc<K>> {
        self.objects(self.rows.read().by_key.values())
    }

    /// The keys of all objects, in order.
    pub fn keys(&self) -> Vec<ObjectKey> {
        let rows = self.rows.read();
        Self::note_read(rows.by_key.len());
        rows.by_key.keys().map(|key| ObjectKey::clone(key)).collect()
    }

    /// The objects of one namespace, ordered by name.
    pub fn in_namespace(&self, namespace: &str) -> Vec<Arc<K>> {
        self.objects(self.rows.read().in_namespace(namespace).map(|(_, row)| row))
    }

    /// For a walk over a namespace that must not hold all its objects decoded at once.
    pub fn keys_in(&self, namespace: &str) -> Vec<Arc<ObjectKey>> {
        Self::note_read(0);
        self.rows.read().in_namespace(namespace).map(|(key, _)| key.clone()).collect()
    }

    /// The objects that `index` puts under `value`, ordered by key.
    pub fn by_index(&self, index: &'static str, value: &str) -> Vec<Arc<K>> {
        let rows = self.rows.read();
        let keys = rows.by_index.get(&(index, value.to_owned()));
        self.objects(keys.into_iter().flatten().filter_map(|key| rows.by_key.get(key)))
    }

    /// How many objects `index` puts under `value`.
    pub fn count(&self, index: &'static str, value: &str) -> usize {
        Self::note_read(0);
        self.rows.read().by_index.get(&(index, value.to_owned())).map_or(0, BTreeSet::len)
    }

    /// The objects of one namespace that `selector` matches, ordered by name.
    pub fn selected(&self, namespace: &str, selector: &LabelSelector) -> Vec<Arc<K>> {
        let mut found =
            self.with_rarest_label(namespace, selector).unwrap_or_else(|| self.in_namespace(namespace));
        found.retain(|object| matches(selector, object.metadata().labels.as_ref()));
        found
    }

    /// The objects that meet the narrowest requirement of `selector`. `None` if no requirement names values, or without the index.
    fn with_rarest_label(&self, namespace: &str, selector: &LabelSelector) -> Option<Vec<Arc<K>>> {
        self.indexers.iter().find(|(index, _)| *index == LABEL)?;
        let equal =
            selector.match_labels.iter().flatten().map(|(name, value)| (name, std::slice::from_ref(value)));
        let among = selector.match_expressions.iter().flatten().filter(|rule| rule.operator == "In");
        let among = among.map(|rule| (&rule.key, rule.values.as_deref().unwrap_or_default()));
        let rows = self.rows.read();
        let sets = |(name, values): (&String, &[String])| -> Vec<_> {
            values
                .iter()
                .filter_map(|value| rows.by_index.get(&(LABEL, label_pair(namespace, name, value))))
                .collect()
        };
        let rarest = equal
            .chain(among)
            .map(sets)
            .min_by_key(|sets| sets.iter().map(|set| set.len()).sum::<usize>())?;
        let keys: BTreeSet<_> = rarest.into_iter().flatten().collect();
        Some(self.objects(keys.into_iter().filter_map(|key| rows.by_key.get(key))))
    }

    fn objects<'a>(&self, rows: impl Iterator<Item = &'a Row<K>>) -> Vec<Arc<K>> {
        let rows: Vec<_> = rows.collect();
        Self::note_read(rows.len());
        self.decoded.expect_read(rows.len());
        rows.iter().map(|row| self.decoded.read(&row.object)).collect()
    }

    fn note_read(rows: usize) {
        super::reads::note_read(K::KIND, rows);
    }

    pub fn len(&self) -> usize {
        Self::note_read(0);
        self.rows.read().by_key.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub fn seen_revision(&self) -> u64 {
        self.rows.read().seen_revision
    }

    /// Whether the feed has told everything anew, and began to do so after `moment`.
    pub fn is_listed_since(&self, moment: Instant) -> bool {
        self.rows.read().listed_since.is_some_and(|began| began > moment)
    }

    /// The feed begins anew.
    pub fn restart(&self) {
        let mut rows = self.rows.write();
        rows.seen_revision = 0;
        rows.listing_since = Some(Instant::now());
    }

    /// The table holds what existed at `revision`.
    pub fn finish_list(&self, revision: u64) {
        let mut rows = self.rows.write();
        rows.seen_revision = revision;
        if let Some(began) = rows.listing_since.take() {
            rows.listed_since = Some(began);
        }
        drop(rows);
        self.announce_change();
    }

    pub fn mark_whole(&self) {
        self.whole.store(true, Ordering::Relaxed);
    }

    pub fn is_whole(&self) -> bool {
        self.whole.load(Ordering::Relaxed)
    }

    /// Changes whenever the table does.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }

    /// Unlike [`Table::changes`], this wakes its waiters in a fixed order, so the simulator can replay a run.
    pub fn next_change(&self) -> Notified<'_> {
        self.changed.notified()
    }

    fn announce_change(&self) {
        self.changes.send_modify(|count| *count += 1);
        self.changed.notify_waiters();
    }

    /// Stores the newer state of an object; returns the older one.
    pub fn apply(&self, object: Arc<K>, now: Timestamp) -> Option<Arc<K>> {
        let key = key_of(object.metadata());
        let revision = revision_of(object.metadata());
        let stored = (self.store)(&self.decoded, object.clone());
        let mut rows = self.rows.write();
        rows.saw(revision);
        let key = rows.by_key.get_key_value(&key).map_or_else(|| Arc::new(key), |(shared, _)| shared.clone());
        // A relist repeats what is known: that is no change.
        let unchanged = rows.by_key.get(&key).filter(|row| row.revision == revision);
        let changed_at = unchanged.map_or(now, |row| row.changed_at);
        let old = rows.by_key.insert(key.clone(), Row { object: stored, revision, changed_at });
        let old = old.map(|row| self.decoded.read(&row.object));
        self.reindex(&mut rows, &key, old.as_deref(), Some(&object));
        drop(rows);
        self.announce_change();
        old
    }

    /// Forgets an object; `last` carries the revision of the deletion.
    pub fn remove(&self, last: &K) -> Option<Arc<K>> {
        let key = key_of(last.metadata());
        let mut rows = self.rows.write();
        rows.saw(revision_of(last.metadata()));
        let old = rows.by_key.remove(&key).map(|row| self.decoded.read(&row.object));
        self.reindex(&mut rows, &Arc::new(key), old.as_deref(), None);
        drop(rows);
        self.announce_change();
        old
    }

    fn reindex(&self, rows: &mut Rows<K>, key: &Arc<ObjectKey>, old: Option<&K>, new: Option<&K>) {
        for (index, values) in &self.indexers {
            let [before, after] = [old, new].map(|object| object.map(values).unwrap_or_default());
            if before == after {
                continue;
            }
            for value in before {
                let slot = (*index, value);
                let Some(keys) = rows.by_index.get_mut(&slot) else { continue };
                keys.remove(key);
                if keys.is_empty() {
                    rows.by_index.remove(&slot);
                }
            }
            for value in after {
                rows.by_index.entry((index, value)).or_default().insert(key.clone());
            }
        }
    }
}

pub fn label_pair(namespace: &str, name: &str, value: &str) -> String {
    [namespace, "/", name, "=", value].concat()
}

/// The values of an object in the index [`LABEL`].
pub fn labels<K: Resource>(object: &K) -> Vec<String> {
    let meta = object.metadata();
    meta.labels.iter().flatten().map(|(name, value)| label_pair(namespace_of(meta), name, value)).collect()
}
