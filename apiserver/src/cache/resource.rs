//! One resource in the cache: an immutable ordered snapshot for lists, and the window for watches.
//!
//! Only the reflector writes. Readers load the snapshot without a lock; the window's lock is held for the copy
//! of a batch of pointers. The window, the index of nodes and the snapshot change together, under that lock.

use std::ops::Bound;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use arc_swap::ArcSwap;
use balsa_kinds::kinds::Kind;
use balsa_schema::error::ApiError;
use imbl::OrdMap;
use parking_lot::{Mutex, MutexGuard};
use smol_str::SmolStr;
use tokio::sync::watch;

use super::by_node::ByNode;
use super::object::{ApiObject, object_key};
use super::topics::Topic;
use super::window::{EventWindow, Lost, ObjectEvent, Position};
pub use crate::compat::cache::resource::*;

#[doc(hidden)]
pub type ObjectMap = OrdMap<SmolStr, Arc<ApiObject>>;

/// An object in the store that is none to this server. Its resource cannot be listed until it is repaired or removed.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{key} in the store cannot be read: {why}")]
pub struct Unreadable {
    /// In etcd.
    pub key: String,
    pub why: String,
}

/// All objects of a resource right after `last_change`.
#[derive(Debug, Clone, Default)]
#[doc(hidden)]
pub struct ResourceSnapshot {
    pub objects: ObjectMap,
    /// Of all objects together, as they are stored.
    pub bytes: u64,
    /// By the object's key; none of them is in `objects`.
    pub unreadable: OrdMap<SmolStr, Arc<Unreadable>>,
    /// Revision of the newest change contained.
    pub last_change: u64,
    /// Each snapshot of a resource has another one. Revisions do not tell them apart: those of a store that was restored
    /// come again.
    pub version: u64,
}

impl ResourceSnapshot {
    /// An error if something is missing from `objects`: who lists or watches must not take it for absent.
    pub fn complete(&self) -> Result<(), ApiError> {
        match self.unreadable.get_min() {
            None => Ok(()),
            Some((_, unreadable)) => Err(ApiError::internal(unreadable)),
        }
    }

    /// One object has taken the place of another.
    pub(super) fn count_bytes(&mut self, old: Option<&ApiObject>, new: Option<&ApiObject>) {
        let bytes = |object: Option<&ApiObject>| object.map_or(0, |object| object.size() as u64);
        self.bytes = (self.bytes + bytes(new)).saturating_sub(bytes(old));
    }

    pub fn get(&self, namespace: &str, name: &str) -> Option<Arc<ApiObject>> {
        self.objects.get(&object_key(namespace, name)).cloned()
    }

    /// In key order, from just after the key `after`; an empty namespace means all.
    pub fn iter<'s>(
        &'s self,
        namespace: &str,
        after: Option<&str>,
    ) -> impl Iterator<Item = &'s Arc<ApiObject>> + use<'s> {
        in_namespace(&self.objects, namespace, after)
    }
}

pub(crate) fn in_namespace<'s, T>(
    objects: &'s OrdMap<SmolStr, T>,
    namespace: &str,
    after: Option<&str>,
) -> impl Iterator<Item = &'s T> + use<'s, T> {
    let prefix =
        if namespace.is_empty() { SmolStr::default() } else { smol_str::format_smolstr!("{namespace}/") };
    let start = match after {
        Some(after) => Bound::Excluded(SmolStr::new(after)),
        None => Bound::Included(prefix.clone()),
    };
    objects
        .range((start, Bound::Unbounded))
        .take_while(move |(key, _)| key.starts_with(prefix.as_str()))
        .map(|(_, object)| object)
}

/// All objects of a resource.
#[derive(Debug, Clone, Copy, Default)]
pub struct Size {
    pub objects: u64,
    pub bytes: u64,
}

pub struct ResourceCache {
    pub(super) own_writes: parking_lot::Mutex<super::own_writes::OwnWrites>,
    packer: Option<Mutex<balsa_base::packing::Packer>>,
    pub prefix: SmolStr,
    /// The kind whose hooks read stored objects.
    pub kind: Arc<Kind>,
    snapshot: Current,
    indexes: Mutex<Indexes>,
    news: watch::Sender<u64>,
    /// Changes so far.
    events: AtomicU64,
    /// Set when the reflector stops updating this one. `None` inside means that the resource was removed.
    successor: OnceLock<Option<Arc<ResourceCache>>>,
}

/// Frees a large snapshot on another thread, so that a server that restarts exits sooner.
struct Current(ArcSwap<ResourceSnapshot>);

impl Drop for Current {
    fn drop(&mut self) {
        let snapshot = self.0.swap(Arc::default());
        if snapshot.objects.len() > crate::limits::FREED_IN_PLACE_OBJECTS {
            // If no thread can start, they are freed here.
            let _ = std::thread::Builder::new().name("free".into()).spawn(|| drop(snapshot));
        }
    }
}

struct Indexes {
    window: EventWindow,
    by_node: ByNode,
}

impl ResourceCache {
    pub fn new(prefix: &str, kind: Arc<Kind>) -> ResourceCache {
        ResourceCache {
            own_writes: Default::default(),
            // Secrets are never packed: a deleted one would stay in memory as a model.
            packer: (!kind.is("", "secrets")).then(Mutex::default),
            prefix: SmolStr::new(prefix),
            kind,
            snapshot: Current(ArcSwap::default()),
            indexes: Mutex::new(Indexes { window: EventWindow::new(0), by_node: ByNode::default() }),
            news: watch::channel(0).0,
            events: AtomicU64::new(0),
            successor: OnceLock::new(),
        }
    }

    /// Call this before the object enters `objects`.
    pub(super) fn pack(&self, object: &mut ApiObject, key: &str, objects: &ObjectMap) {
        let Some(packer) = &self.packer else { return };
        let near =
            [objects.get_prev(key), objects.range::<_, str>((Bound::Excluded(key), Bound::Unbounded)).next()];
        object.pack(&mut packer.lock(), &near.map(|found| found.map(|(_, other)| other)));
    }

    /// The objects at a revision that the cache has passed, if the window reaches back to it.
    pub(crate) fn snapshot_at(&self, revision: u64) -> Option<ResourceSnapshot> {
        let (mut snapshot, later) = {
            let window = &self.indexes.lock().window;
            (
                ResourceSnapshot::clone(&self.snapshot.0.load()),
                window.all_from(window.position_after(revision).ok()?)?,
            )
        };
        for event in later.iter().rev() {
            match &event.previous {
                Some(previous) => snapshot.objects.insert(previous.key(), previous.clone()),
                None => snapshot.objects.remove(&event.object.key()),
            };
        }
        self.successor.get().is_none().then_some(snapshot)
    }

    pub(crate) fn current(&self) -> Arc<ResourceSnapshot> {
        // Loaded first, because `retire` empties it after setting the successor.
        let own = self.snapshot.0.load_full();
        self.successor.get().and_then(Option::as_ref).map_or(own, |successor| successor.current())
    }

    pub fn size(&self) -> Size {
        let snapshot = self.current();
        Size { objects: snapshot.objects.len() as u64, bytes: snapshot.bytes }
    }

    /// Changes that the store has told of.
    pub fn events(&self) -> u64 {
        self.events.load(Ordering::Relaxed)
    }

    pub fn last_change(&self) -> u64 {
        self.current().last_change
    }

    /// Told of every batch of changes; the value is only a counter.
    pub fn subscribe(&self) -> watch::Receiver<u64> {
        self.news.subscribe()
    }

    pub fn subscribers(&self) -> usize {
        self.news.receiver_count()
    }

    pub fn position_after(&self, revision: u64) -> Result<Position, u64> {
        self.indexes.lock().window.position_after(revision)
    }

    pub(crate) fn read_about(
        &self,
        topic: Option<&Topic>,
        position: &mut Position,
        out: &mut Vec<Arc<ObjectEvent>>,
    ) -> Result<(), Lost> {
        if self.successor.get().is_some() {
            return Err(Lost);
        }
        self.indexes.lock().window.read_about(topic, position, out)
    }

    pub(super) fn read_to_end(&self, position: &mut Option<Position>) -> Option<Vec<Arc<ObjectEvent>>> {
        let window = &self.indexes.lock().window;
        window.all_from(position.replace(window.end())?)
    }

    /// Like [`Self::subscribe`], for the changes of one topic. The caller must [`Self::leave`] it later.
    pub(crate) fn follow(&self, topic: Topic) -> watch::Receiver<u64> {
        self.indexes.lock().window.follow(topic)
    }

    pub(crate) fn leave(&self, topic: &Topic) {
        self.indexes.lock().window.topics.leave(topic);
    }

    /// Like [`Self::current`], but may leave out the objects of other topics.
    pub(crate) fn snapshot_about(&self, topic: Option<&Topic>) -> Arc<ResourceSnapshot> {
        let (all, keys) = match topic {
            None => return self.current(),
            Some(Topic::Object { namespace, name }) => (self.current(), vec![object_key(namespace, name)]),
            Some(Topic::Node(node)) => {
                let indexes = self.indexes.lock();
                (self.current(), indexes.by_node.keys(node).cloned().collect())
            }
        };
        let objects = keys
            .into_iter()
            .filter_map(|key| all.objects.get(&key).cloned().map(|object| (key, object)))
            .collect();
        Arc::new(ResourceSnapshot { objects, ..ResourceSnapshot::clone(&all) })
    }

    /// Reflector only: the changes of one batch, and the state after them.
    pub(crate) fn publish(&self, events: Vec<Arc<ObjectEvent>>, snapshot: ResourceSnapshot) {
        self.events.fetch_add(events.len() as u64, Ordering::Relaxed);
        let mut indexes = self.indexes.lock();
        indexes.window.resource_size = (snapshot.objects.len(), snapshot.bytes as usize);
        for event in events {
            indexes.by_node.apply(&event);
            indexes.window.push(event);
        }
        self.show(snapshot, indexes);
    }

    /// Reflector only: starts over from the whole state; every watcher is ended.
    pub(super) fn reset(&self, snapshot: ResourceSnapshot) {
        let mut by_node = ByNode::default();
        snapshot.objects.values().for_each(|object| by_node.add(object));
        let mut indexes = self.indexes.lock();
        indexes.window.reset(snapshot.last_change);
        indexes.by_node = by_node;
        self.show(snapshot, indexes);
    }

    /// Reflector only. Requests in flight may still hold this resource: they get the successor's objects, and their watches end.
    pub(super) fn retire(&self, successor: Option<Arc<ResourceCache>>, revision: u64) {
        self.successor.get_or_init(|| successor);
        self.reset(ResourceSnapshot { last_change: revision, ..ResourceSnapshot::default() });
    }

    fn show(&self, snapshot: ResourceSnapshot, indexes: MutexGuard<'_, Indexes>) {
        let version = self.snapshot.0.load().version + 1;
        let _freed_after_the_lock = self.snapshot.0.swap(Arc::new(ResourceSnapshot { version, ..snapshot }));
        drop(indexes);
        self.news.send_modify(|count| *count += 1);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::authz::Authorizer;
    use crate::authz::fake::now;
    use crate::cache::Cache;
    use crate::request::{RequestInfo, User};
    use balsa_kinds::kinds;

    const GROUP: &str = "rbac.authorization.k8s.io";

    /// A store that was restored comes to the same revisions again, with other objects.
    #[test]
    fn rights_are_those_of_the_store_that_there_is_now() {
        let cache = Cache::new(kinds::all());
        let put = |plural: &str, mut object: serde_json::Value| {
            let kind = kinds::lookup(GROUP, "v1", plural).expect("a kind");
            object["metadata"] = json!({ "name": "one" });
            let object = ApiObject::decode(kind, object.to_string().into(), 5).expect("an object");
            let objects = [(object.key(), Arc::new(object))].into_iter().collect();
            let resource = cache.resource(kind).expect("it is stored");
            resource.reset(ResourceSnapshot { objects, last_change: 7, ..ResourceSnapshot::default() });
        };
        let bind = |user: &str| {
            let subjects = [json!({ "kind": "User", "name": user })];
            put(
                "clusterrolebindings",
                json!({ "roleRef": { "kind": "ClusterRole", "name": "one" }, "subjects": subjects }),
            );
        };
        let authorizer = Authorizer::new(Arc::new(cache.clone()));
        let may = |name: &str| {
            let user = User { name: name.to_owned(), ..User::default() };
            now(authorizer.authorize(&user, &RequestInfo::parse("GET", "/api/v1/nodes", ""))).allowed
        };
        put(
            "clusterroles",
            json!({ "rules": [{ "apiGroups": [""], "resources": ["nodes"], "verbs": ["list"] }] }),
        );
        bind("jane");
        assert!(may("jane") && !may("joe"));
        bind("joe");
        assert!(may("joe") && !may("jane"));
    }
}
