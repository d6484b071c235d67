//! A table: the objects of one kind as last seen, with indexes.
//!
//! In: one feed task, in the order of the watch. Out: reads from any planner.
//! Promised: when `seen_revision` is ≥ r, every change of this kind up to revision r is in the table. It falls only when the feed
//! begins anew, since a store that was restored from a snapshot goes back to earlier revisions.
//! Not promised: that two tables are at the same revision.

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
pub use super::rows::{LABEL, label_pair};
use super::rows::{Rows, Slot};
use crate::object::namespace_of;

/// Derives the values under which an object is found.
pub type IndexFn<K> = fn(&K) -> Vec<String>;

/// A clone shares the objects.
#[derive(Clone)]
pub struct Table<K> {
    shared: Arc<Shared<K>>,
    store: StoreFn<K>,
}

struct Shared<K> {
    content: RwLock<Content<K>>,
    indexers: Vec<(&'static str, IndexFn<K>)>,
    decoded: Decoded<K>,
    /// Counts applied changes, so that a reader can wait for the next one.
    changes: watch::Sender<u64>,
    changed: Notify,
    /// Whether a feed shows every object of the kind: then an own write will appear here, and can be waited for.
    whole: AtomicBool,
}

struct Content<K> {
    rows: Rows,
    /// The object of each row, at the row's slot.
    objects: Vec<Option<Stored<K>>>,
}

impl<K: Resource> Table<K> {
    pub fn new(indexers: Vec<(&'static str, IndexFn<K>)>) -> Self {
        let shared = Shared {
            content: RwLock::new(Content { rows: Rows::default(), objects: Vec::new() }),
            indexers,
            decoded: Decoded::new(),
            changes: watch::Sender::new(0),
            changed: Notify::new(),
            whole: AtomicBool::new(false),
        };
        Self { shared: Arc::new(shared), store: |_, object| Stored::Plain(object) }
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
        let content = self.shared.content.read();
        Some(self.object(&content, content.rows.find(key)?.slot))
    }

    /// When, by our clock, the object was last seen to change.
    pub fn changed_at(&self, namespace: &str, name: &str) -> Option<Timestamp> {
        let key = ObjectKey::new(namespace, name);
        Self::note_read(1);
        Some(self.shared.content.read().rows.find(&key)?.changed_at)
    }

    /// All objects, ordered by key.
    pub fn list(&self) -> Vec<Arc<K>> {
        self.objects(&Rows::all)
    }

    /// The keys of all objects, in order.
    pub fn keys(&self) -> Vec<ObjectKey> {
        let keys = self.shared.content.read().rows.keys();
        Self::note_read(keys.len());
        keys
    }

    /// The objects of one namespace, ordered by name.
    pub fn in_namespace(&self, namespace: &str) -> Vec<Arc<K>> {
        self.objects(&|rows| rows.in_namespace(namespace))
    }

    /// For a walk over a namespace that must not hold all its objects decoded at once.
    pub fn keys_in(&self, namespace: &str) -> Vec<Arc<ObjectKey>> {
        Self::note_read(0);
        self.shared.content.read().rows.keys_in(namespace)
    }

    /// The objects that `index` puts under `value`, ordered by key.
    pub fn by_index(&self, index: &'static str, value: &str) -> Vec<Arc<K>> {
        self.objects(&|rows| rows.by_index(index, value))
    }

    /// How many objects `index` puts under `value`.
    pub fn count(&self, index: &'static str, value: &str) -> usize {
        Self::note_read(0);
        self.shared.content.read().rows.count(index, value)
    }

    /// The objects of one namespace that `selector` matches, ordered by name.
    pub fn selected(&self, namespace: &str, selector: &LabelSelector) -> Vec<Arc<K>> {
        let has_index = self.shared.indexers.iter().any(|(index, _)| *index == LABEL);
        let mut found = self.objects(&|rows| {
            let narrowed = if has_index { rows.with_rarest_label(namespace, selector) } else { None };
            narrowed.unwrap_or_else(|| rows.in_namespace(namespace))
        });
        found.retain(|object| matches(selector, object.metadata().labels.as_ref()));
        found
    }

    fn objects(&self, select: &dyn Fn(&Rows) -> Vec<Slot>) -> Vec<Arc<K>> {
        let content = self.shared.content.read();
        let slots = select(&content.rows);
        Self::note_read(slots.len());
        self.shared.decoded.expect_read(slots.len());
        slots.iter().map(|slot| self.object(&content, *slot)).collect()
    }

    fn object(&self, content: &Content<K>, slot: Slot) -> Arc<K> {
        self.shared.decoded.read(content.objects[slot].as_ref().expect("every row has an object"))
    }

    fn note_read(rows: usize) {
        super::reads::note_read(K::KIND, rows);
    }

    pub fn len(&self) -> usize {
        Self::note_read(0);
        self.shared.content.read().rows.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub fn seen_revision(&self) -> u64 {
        self.shared.content.read().rows.seen_revision()
    }

    /// Whether the feed has told everything anew, and began to do so after `moment`.
    pub fn is_listed_since(&self, moment: Instant) -> bool {
        self.shared.content.read().rows.is_listed_since(moment)
    }

    /// The feed begins anew.
    pub fn restart(&self) {
        self.shared.content.write().rows.restart();
    }

    /// The table holds what existed at `revision`.
    pub fn finish_list(&self, revision: u64) {
        self.shared.content.write().rows.finish_list(revision);
        self.announce_change();
    }

    pub fn mark_whole(&self) {
        self.shared.whole.store(true, Ordering::Relaxed);
    }

    pub fn is_whole(&self) -> bool {
        self.shared.whole.load(Ordering::Relaxed)
    }

    /// Changes whenever the table does.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.shared.changes.subscribe()
    }

    /// Unlike [`Table::changes`], this wakes its waiters in a fixed order, so the simulator can replay a run.
    pub fn next_change(&self) -> Notified<'_> {
        self.shared.changed.notified()
    }

    fn announce_change(&self) {
        self.shared.changes.send_modify(|count| *count += 1);
        self.shared.changed.notify_waiters();
    }

    /// Stores the newer state of an object; returns the older one.
    pub fn apply(&self, object: Arc<K>, now: Timestamp) -> Option<Arc<K>> {
        let stored = (self.store)(&self.shared.decoded, object.clone());
        let mut content = self.shared.content.write();
        let (key, slot) = content.rows.put(object.metadata(), now);
        if slot == content.objects.len() {
            content.objects.push(None);
        }
        let old = content.objects[slot].replace(stored).map(|old| self.shared.decoded.read(&old));
        self.reindex(&mut content.rows, &key, old.as_deref(), Some(&object));
        drop(content);
        self.announce_change();
        old
    }

    /// Forgets an object; `last` carries the revision of the deletion.
    pub fn remove(&self, last: &K) -> Option<Arc<K>> {
        let mut content = self.shared.content.write();
        let old = content.rows.remove(last.metadata()).map(|(key, slot)| {
            let old = self.object(&content, slot);
            content.objects[slot] = None;
            self.reindex(&mut content.rows, &key, Some(&old), None);
            old
        });
        drop(content);
        self.announce_change();
        old
    }

    fn reindex(&self, rows: &mut Rows, key: &Arc<ObjectKey>, old: Option<&K>, new: Option<&K>) {
        for (index, values) in &self.shared.indexers {
            let before = old.map(values).unwrap_or_default();
            let after = new.map(values).unwrap_or_default();
            rows.reindex(index, key, before, after);
        }
    }
}

/// The values of an object in the index [`LABEL`].
pub fn labels<K: Resource>(object: &K) -> Vec<String> {
    let meta = object.metadata();
    meta.labels.iter().flatten().map(|(name, value)| label_pair(namespace_of(meta), name, value)).collect()
}
