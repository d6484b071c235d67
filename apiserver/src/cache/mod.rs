//! Keeps every object in memory, fed only by the store's watch.
//!
//! Contract
//! - Guaranteed: a resource's snapshot and its window of events change together and in etcd's order. When
//!   `revision()` says R, every event up to R is in its window and its snapshot. A watcher sees each revision
//!   after its start once, in order; all watchers see the same order.
//! - Not promised: that history reaches back to any revision. A watcher whose position has left the window is
//!   ended; it never skips.
//! - Never: an object that is missing because it cannot be read. Its resource has an error in place of a list
//!   ([`ResourceSnapshot::complete`]), its watchers are ended, and the server is not ready.
//!
//! In: one etcd watch over the whole prefix (`reflector`), demultiplexed by key. Out: ordered snapshots for
//! lists, windows for watches, `wait_for` for reads that must see a revision.

mod by_node;
mod early;
pub mod encode;
mod excerpt;
mod fields;
mod joining;
pub(crate) mod kept_item;
pub mod object;
mod own_writes;
mod reflector;
pub mod resource;
pub(crate) mod stored;
pub(crate) mod topics;
pub(crate) mod track;
pub mod window;

#[cfg(test)]
mod canonical_test;
#[cfg(test)]
mod encodings_test;
#[cfg(test)]
mod indexes_test;
#[cfg(test)]
mod stored_test;

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use arc_swap::ArcSwap;
use balsa_kinds::kinds::Kind;
use balsa_schema::error::ApiError;
use parking_lot::Mutex;
use smol_str::SmolStr;
use tokio::sync::{mpsc, watch};

use crate::limits;
use crate::storage::Override;
use joining::Command;

pub use crate::compat::cache::*;
pub use object::ApiObject;
pub use reflector::Reflector;
pub use resource::{ResourceCache, ResourceSnapshot, Size, Unreadable};
pub use window::{EventKind, ObjectEvent, Position};

/// Reads of other parts (admission, authorization, allocation): never touches the network.
///
/// The server calls `object`, `objects` and `events_from`. They succeed `get`, `list` and `events`, which unpack each object.
pub trait Reader: Send + Sync {
    fn get(&self, kind: &Kind, namespace: &str, name: &str) -> Option<Arc<CachedObject>>;
    /// Ordered by namespace and name; an empty namespace lists all.
    fn list(&self, kind: &Kind, namespace: &str) -> Vec<Arc<CachedObject>>;
    /// Equal means that no object of the kind has changed, also if the store went back to an earlier revision.
    fn version(&self, kind: &Kind) -> u64;

    /// Returns the events of a built-in kind from `position` on, and moves it to their end. After `None`, the caller must list.
    fn events(&self, _kind: &Kind, _position: &mut Option<Position>) -> Option<Vec<Arc<Event>>> {
        None
    }

    #[doc(hidden)]
    fn object(&self, kind: &Kind, namespace: &str, name: &str) -> Option<Arc<ApiObject>> {
        self.get(kind, namespace, name).map(convert)
    }

    #[doc(hidden)]
    fn objects(&self, kind: &Kind, namespace: &str) -> Vec<Arc<ApiObject>> {
        convert_all(self.list(kind, namespace))
    }

    #[doc(hidden)]
    fn events_from(&self, kind: &Kind, position: &mut Option<Position>) -> Option<Vec<Arc<ObjectEvent>>> {
        self.events(kind, position).map(convert_all)
    }

    /// An error if `list` leaves out an object that cannot be read.
    fn complete(&self, _kind: &Kind) -> Result<(), ApiError> {
        Ok(())
    }
}

/// An object of the core group. NotFound means that it is absent: while an object of the resource cannot be read, a miss is a 500.
pub(crate) fn core_object(
    reader: &dyn Reader,
    plural: &str,
    namespace: &str,
    name: &str,
) -> Result<Arc<ApiObject>, ApiError> {
    let kind = balsa_kinds::kinds::lookup("", "v1", plural).ok_or_else(ApiError::unknown_resource)?;
    if let Some(object) = reader.object(kind, namespace, name) {
        return Ok(object);
    }
    reader.complete(kind)?;
    Err(ApiError::not_found(&balsa_schema::error::GroupResource::new("", plural), name))
}

/// By storage prefix (`pods`, `services/specs`).
type Resources = HashMap<SmolStr, Arc<ResourceCache>>;

/// Cheap handle to the cache.
#[derive(Clone)]
pub struct Cache {
    inner: Arc<Inner>,
}

struct Inner {
    /// The caches of the stores of `--etcd-servers-overrides`.
    others: Vec<Cache>,
    has_early_kinds: AtomicBool,
    /// Only the reflector changes which there are.
    resources: ArcSwap<Resources>,
    /// Every event up to this revision has been applied; 0 until the first fill, and while the cache is filled anew from a
    /// store that went back.
    revision: watch::Sender<u64>,
    /// Raised by readers that wait; the reflector then asks etcd for progress.
    progress_wanted: Arc<tokio::sync::Notify>,
    /// Asking costs etcd no write.
    asking_is_cheap: AtomicBool,
    /// To the reflector, which takes the other end.
    commands: mpsc::Sender<Command>,
    inbox: Mutex<Option<mpsc::Receiver<Command>>>,
}

impl Cache {
    /// An empty cache for every stored kind; a [`Reflector`] fills it.
    pub fn new(kinds: &[Arc<Kind>]) -> Cache {
        Cache::with_overrides(kinds, &[])
    }

    /// [Each](Self::each) cache needs a reflector of its own.
    pub(crate) fn with_overrides(kinds: &[Arc<Kind>], overrides: &[Override]) -> Cache {
        let mut kinds = kinds.to_vec();
        let others = overrides
            .iter()
            .map(|other| {
                let moved = kinds.extract_if(.., |kind| {
                    kind.prefix().is_some_and(|prefix| other.prefixes.contains(&prefix))
                });
                Cache::new(&Vec::from_iter(moved))
            })
            .collect();
        let mut resources = Resources::new();
        for kind in &kinds {
            let Some(prefix) = kind.prefix() else { continue };
            // Versions that share a prefix are cached in the stored one, which need not be served.
            let hub = kind
                .conversion
                .and_then(|to| balsa_kinds::kinds::lookup(to.hub_group, to.hub_version, &kind.plural));
            let kind = hub.unwrap_or(kind);
            resources.insert(SmolStr::new(prefix), Arc::new(ResourceCache::new(prefix, kind.clone())));
        }
        let (revision, _) = watch::channel(0);
        let (commands, inbox) = mpsc::channel(limits::CACHE_COMMANDS);
        let progress_wanted = Arc::new(tokio::sync::Notify::new());
        Cache {
            inner: Arc::new(Inner {
                others,
                resources: ArcSwap::from_pointee(resources),
                revision,
                progress_wanted,
                asking_is_cheap: AtomicBool::new(true),
                has_early_kinds: AtomicBool::new(false),
                commands,
                inbox: Mutex::new(Some(inbox)),
            }),
        }
    }

    /// A filled cache that nobody keeps up to date.
    #[cfg(test)]
    pub(crate) fn of_objects(
        kind: &Kind,
        objects: impl Iterator<Item = Arc<ApiObject>>,
        revision: u64,
    ) -> Cache {
        let cache = Cache::new(balsa_kinds::kinds::all());
        let objects = objects.map(|object| (object.key(), object)).collect();
        let resource = cache.resource(kind).expect("a stored kind");
        resource.reset(ResourceSnapshot { objects, last_change: revision, ..ResourceSnapshot::default() });
        cache.inner.revision.send_replace(revision);
        cache
    }

    /// The caches in the order of [`crate::storage::Store::each`].
    pub(crate) fn each(&self) -> impl Iterator<Item = &Cache> {
        std::iter::once(self).chain(&self.inner.others)
    }

    /// The cache whose revisions are those of the kind.
    pub(crate) fn of(&self, kind: &Kind) -> &Cache {
        self.inner.others.iter().find(|other| other.resource(kind).is_some()).unwrap_or(self)
    }

    /// None for kinds that are not stored.
    pub fn resource(&self, kind: &Kind) -> Option<Arc<ResourceCache>> {
        self.of(kind).resources().get(kind.prefix()?).cloned()
    }

    /// Call this before `object` is written. Custom resources are left out, since their schema may change meanwhile.
    pub(crate) fn expect(&self, kind: &Kind, object: &ApiObject) {
        if let Some(resource) = self.resource(kind).filter(|_| kind.custom.is_none()) {
            resource.own_writes.lock().add(object.clone());
        }
    }

    /// Of every kind that is stored.
    pub fn all(&self) -> Vec<Arc<ResourceCache>> {
        self.each().flat_map(|cache| Vec::from_iter(cache.resources().values().cloned())).collect()
    }

    fn resources(&self) -> arc_swap::Guard<Arc<Resources>> {
        self.inner.resources.load()
    }

    pub fn revision(&self) -> u64 {
        *self.inner.revision.borrow()
    }

    pub fn is_filled(&self) -> bool {
        self.revision() > 0
    }

    /// An object that keeps its resource from being listed, if there is one.
    pub fn unreadable(&self) -> Option<Arc<Unreadable>> {
        let resources = self.resources();
        // Whether the server is ready does not depend on what definitions bring.
        let mut own = resources.values().filter(|resource| resource.kind.custom.is_none());
        own.find_map(|resource| resource.current().unreadable.values().next().cloned())
    }

    pub async fn wait_filled(&self) {
        let mut revision = self.inner.revision.subscribe();
        // The sender lives in `self`, so the wait cannot fail.
        let _ = revision.wait_for(|revision| *revision > 0).await;
    }

    /// Asks etcd, through the watch, how far it is; the answer moves [`Cache::revision`].
    pub fn request_progress(&self) {
        self.inner.progress_wanted.notify_one();
    }

    /// Returns once every event up to `revision` is in the cache.
    pub async fn wait_for(&self, revision: u64) -> Result<(), ApiError> {
        let mut reached = self.inner.revision.subscribe();
        if *reached.borrow_and_update() >= revision {
            return Ok(());
        }
        let deadline = tokio::time::Instant::now() + limits::FRESHNESS_TIMEOUT;
        // Mostly the event is on its way; where asking means writing, that is waited for first.
        let mut asks = self.inner.asking_is_cheap.load(Ordering::Relaxed);
        loop {
            if std::mem::replace(&mut asks, true) {
                self.request_progress();
            }
            let next_ask = tokio::time::Instant::now() + limits::PROGRESS_RETRY;
            let wait = reached.wait_for(|now| *now >= revision);
            match tokio::time::timeout_at(next_ask.min(deadline), wait).await {
                Ok(_) => return Ok(()),
                Err(_) if tokio::time::Instant::now() >= deadline => {
                    return Err(ApiError::too_large_resource_version(revision, self.revision()));
                }
                Err(_) => {}
            }
        }
    }

    /// Returns once the cache holds all that the store held when it said `current`. `seen` is the cache's revision before it
    /// was asked: a store that says less went back to an earlier time, and what the cache holds is then of no use.
    pub async fn follow(&self, seen: u64, current: u64) -> Result<(), ApiError> {
        if current < seen {
            let mut revision = self.inner.revision.subscribe();
            let forgotten = revision.wait_for(|now| *now < seen);
            if tokio::time::timeout(limits::FRESHNESS_TIMEOUT, forgotten).await.is_err() {
                return Err(ApiError::too_large_resource_version(seen, current));
            }
        }
        self.wait_for(current).await
    }
}

impl Reader for Cache {
    released_reads!();

    fn events(&self, kind: &Kind, position: &mut Option<Position>) -> Option<Vec<Arc<Event>>> {
        self.events_from(kind, position).map(convert_all)
    }

    fn events_from(&self, kind: &Kind, position: &mut Option<Position>) -> Option<Vec<Arc<ObjectEvent>>> {
        self.resource(kind)?.read_to_end(position)
    }

    fn object(&self, kind: &Kind, namespace: &str, name: &str) -> Option<Arc<ApiObject>> {
        self.resource(kind)?.current().get(namespace, name)
    }

    fn objects(&self, kind: &Kind, namespace: &str) -> Vec<Arc<ApiObject>> {
        let Some(resource) = self.resource(kind) else { return Vec::new() };
        resource.current().iter(namespace, None).cloned().collect()
    }

    fn version(&self, kind: &Kind) -> u64 {
        self.resource(kind).map_or(0, |resource| resource.current().version)
    }

    fn complete(&self, kind: &Kind) -> Result<(), ApiError> {
        self.require_loaded(kind)?;
        self.resource(kind).map_or(Ok(()), |resource| resource.current().complete())
    }
}
