//! The one task that writes the cache: fill from a full range, then follow one etcd watch over everything.
//!
//! One watch for all resources keeps start-up to one round trip and gives all resources one revision. A broken
//! stream is resumed after the last revision seen. Only when etcd has compacted that away, or has another history
//! (a snapshot of an earlier time was restored), is the cache filled anew, which ends every watcher.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hasher};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use balsa_wire::etcd::etcdserverpb::{
    WatchCreateRequest, WatchProgressRequest, WatchRequest, WatchResponse, watch_request::RequestUnion,
};
use balsa_wire::etcd::mvccpb::{Event as StoreEvent, KeyValue, event::EventType};
use bytes::Bytes;
use smol_str::SmolStr;
use tokio::sync::mpsc;
use tokio::time::MissedTickBehavior;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;

use super::Cache;
use super::joining::{Command, Joining};
use super::object::ApiObject;
use super::resource::{ResourceCache, ResourceSnapshot, Unreadable};
use super::window::{EventKind, ObjectEvent};
use crate::limits;
use crate::storage::{Store, StoreError};

pub struct Reflector {
    cache: Cache,
    store: Store,
    /// The newest key seen: tells this history from another one.
    witness: Option<Witness>,
    commands: mpsc::Receiver<Command>,
    joining: Joining,
}

struct Witness {
    key: Bytes,
    mod_revision: i64,
    /// Of the value: a few keys are written all the time, so that another history may have the same one at the same
    /// revision.
    digest: u64,
    /// The revision of its deletion.
    deleted: Option<u64>,
}

impl Witness {
    fn of(kv: &KeyValue) -> Witness {
        // A copy: the key is a slice of the whole response.
        let key = Bytes::copy_from_slice(&kv.key);
        Witness { key, mod_revision: kv.mod_revision, digest: digest(&kv.value), deleted: None }
    }

    fn is(&self, kv: &KeyValue) -> bool {
        (self.mod_revision, self.digest) == (kv.mod_revision, digest(&kv.value))
    }
}

fn digest(value: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(value);
    hasher.finish()
}

/// A resource that a batch of events changes.
struct Touched {
    resource: Arc<ResourceCache>,
    snapshot: ResourceSnapshot,
    events: Vec<Arc<ObjectEvent>>,
    /// An object became unreadable: there is no event that says so.
    ends_watchers: bool,
}

/// Why a watch ended.
enum WatchEnd {
    Shutdown,
    /// Resume after the last revision.
    Broken(String),
    /// The connection was replaced on purpose.
    Moved,
    /// What follows the last revision is gone, or follows something else.
    HistoryLost,
}

impl Reflector {
    pub fn new(cache: Cache, store: Store) -> Reflector {
        let commands = cache.inner.inbox.lock().take().expect("a cache has one reflector");
        Reflector { cache, store, witness: None, commands, joining: Joining::default() }
    }

    pub async fn run(mut self, shutdown: CancellationToken) {
        // History that is lost as soon as the cache is filled must not make this a hot loop.
        let mut pace = tokio::time::interval(limits::RECONNECT_DELAY);
        pace.set_missed_tick_behavior(MissedTickBehavior::Delay);
        while !shutdown.is_cancelled() {
            pace.tick().await;
            let filled = tokio::select! {
                filled = self.fill() => filled,
                () = shutdown.cancelled() => return,
            };
            match filled {
                Ok(()) => self.follow(&shutdown).await,
                Err(error) => {
                    tracing::warn!(%error, "cannot fill the watch cache; trying again");
                    tokio::time::sleep(limits::RECONNECT_DELAY).await;
                }
            }
        }
    }

    /// Replaces the whole content by that of one revision.
    async fn fill(&mut self) -> Result<(), StoreError> {
        self.cache.load_early(&self.store).await.map_err(|error| StoreError::Other(error.to_string()))?;
        let prefix = self.store.prefix().to_owned();
        let resources = self.cache.resources().clone();
        let mut snapshots: HashMap<SmolStr, ResourceSnapshot> = HashMap::new();
        self.witness = None;
        self.joining.clear();
        let end = crate::storage::prefix_end(prefix.as_bytes());
        let mut start = prefix.into_bytes();
        let mut revision = 0;
        loop {
            let page = self.store.range(start, end.clone(), limits::FILL_PAGE_KEYS, revision).await?;
            if revision == 0 {
                revision = page.revision;
            }
            balsa_base::blocking::in_place(|| {
                for kv in &page.kvs {
                    self.remember(kv);
                    if let Some((resource, _, key)) = locate(&resources, self.store.prefix(), &kv.key) {
                        put(snapshots.entry(resource.prefix.clone()).or_default(), resource, key, kv);
                    }
                }
            });
            match page.kvs.last() {
                Some(last) if page.more => {
                    start = last.key.to_vec();
                    start.push(0);
                }
                _ => break,
            }
        }
        for resource in resources.values() {
            let snapshot = snapshots.remove(&resource.prefix).unwrap_or_default();
            resource.reset(ResourceSnapshot { last_change: revision, ..snapshot });
        }
        self.cache.inner.revision.send_replace(revision);
        tracing::debug!(revision, "watch cache filled");
        Ok(())
    }

    /// Watches until history is lost or the server stops.
    async fn follow(&mut self, shutdown: &CancellationToken) {
        // When the store is gone, `watch_once` fails before it looks at the token.
        while !shutdown.is_cancelled() {
            match self.watch_once(shutdown).await {
                WatchEnd::Shutdown | WatchEnd::HistoryLost => return,
                WatchEnd::Moved => tokio::time::sleep(limits::RECONNECT_DELAY).await,
                WatchEnd::Broken(why) => {
                    tracing::warn!(why, "store watch broke; resuming");
                    tokio::time::sleep(limits::RECONNECT_DELAY).await;
                }
            }
        }
    }

    async fn watch_once(&mut self, shutdown: &CancellationToken) -> WatchEnd {
        let has_progress = match self.store.has_reliable_progress().await {
            Ok(has_progress) => has_progress,
            Err(error) => return WatchEnd::Broken(error.to_string()),
        };
        self.cache.inner.asking_is_cheap.store(has_progress, Ordering::Relaxed);
        let (requests, outgoing) = mpsc::channel(16);
        let create = self.create_request();
        if requests.send(create).await.is_err() {
            return WatchEnd::Broken("request stream closed".into());
        }
        let opened = tokio::select! {
            opened = self.store.watch(ReceiverStream::new(outgoing)) => opened,
            () = shutdown.cancelled() => return WatchEnd::Shutdown,
        };
        let mut responses = match opened {
            Ok(responses) => responses,
            Err(status) => return WatchEnd::Broken(status.to_string()),
        };
        match self.is_same_history().await {
            Ok(true) => {}
            Ok(false) => {
                let revision = self.cache.revision();
                tracing::warn!(revision, "the store has another history than the one seen; filling anew");
                // Until then readers wait.
                self.cache.inner.revision.send_replace(0);
                return WatchEnd::HistoryLost;
            }
            Err(error) => return WatchEnd::Broken(error.to_string()),
        }
        loop {
            tokio::select! {
                response = responses.message() => match response {
                    Ok(Some(response)) => if let Some(end) = self.take(response) { return end },
                    Ok(None) => return WatchEnd::Broken("closed by the store".into()),
                    Err(status) if status.code() == tonic::Code::Aborted => return WatchEnd::Moved,
                    Err(status) => return WatchEnd::Broken(status.to_string()),
                },
                () = self.cache.inner.progress_wanted.notified(), if !has_progress => {
                    if let Err(error) = self.store.nudge().await {
                        tracing::warn!(%error, "cannot ask etcd for an event");
                    }
                }
                () = self.cache.inner.progress_wanted.notified(), if has_progress => {
                    let progress = RequestUnion::ProgressRequest(WatchProgressRequest {});
                    // A full queue already holds a request that will be answered.
                    let _ = requests.try_send(WatchRequest { request_union: Some(progress) });
                }
                () = self.store.keys_changed() => {
                    if self.cache.unreadable().is_some() {
                        tracing::info!("other keys may read what could not be read; filling anew");
                        return WatchEnd::HistoryLost;
                    }
                }
                Some(command) = self.commands.recv() => {
                    self.cache.obey(&mut self.joining, self.store.prefix(), command);
                }
                () = shutdown.cancelled() => return WatchEnd::Shutdown,
            }
        }
    }

    /// Whether the store still knows, at the last revision seen, what was seen then. A store that was restored from a
    /// snapshot does not, even if it has come to the same revision since. Asked after the watch is open: a store that
    /// is replaced later ends it.
    async fn is_same_history(&self) -> Result<bool, StoreError> {
        let seen = self.cache.revision();
        let Some(witness) = &self.witness else { return self.has_come_to(seen).await };
        let last_there = witness.deleted.map_or(seen, |deleted| deleted - 1);
        match self.store.range(witness.key.to_vec(), Vec::new(), 1, last_there).await {
            Ok(page) => Ok(page.kvs.first().is_some_and(|kv| witness.is(kv))),
            // What was deleted is compacted away sooner than what the watch needs.
            Err(StoreError::Compacted) if witness.deleted.is_some() => self.has_come_to(seen).await,
            Err(StoreError::FutureRevision | StoreError::Compacted) => Ok(false),
            Err(error) => Err(error),
        }
    }

    async fn has_come_to(&self, revision: u64) -> Result<bool, StoreError> {
        Ok(self.store.current_revision().await? >= revision)
    }

    fn remember(&mut self, kv: &KeyValue) {
        if self.witness.as_ref().is_none_or(|witness| witness.mod_revision <= kv.mod_revision) {
            self.witness = Some(Witness::of(kv));
        }
    }

    fn create_request(&self) -> WatchRequest {
        let key = self.store.prefix().as_bytes().to_vec();
        let create = WatchCreateRequest {
            range_end: crate::storage::prefix_end(&key).into(),
            key: key.into(),
            start_revision: self.cache.revision() as i64 + 1,
            progress_notify: true,
            ..Default::default()
        };
        WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) }
    }

    /// Applies one response; Some ends the watch.
    fn take(&mut self, response: WatchResponse) -> Option<WatchEnd> {
        if response.compact_revision != 0 {
            tracing::warn!(
                compact_revision = response.compact_revision,
                "history is compacted; filling anew"
            );
            return Some(WatchEnd::HistoryLost);
        }
        if response.canceled {
            return Some(WatchEnd::Broken(response.cancel_reason));
        }
        if !response.events.is_empty() {
            self.apply(&response.events);
        } else if !response.created && self.cache.inner.asking_is_cheap.load(Ordering::Relaxed) {
            // Progress: every event up to the header's revision has been sent (if this etcd is to be believed).
            let revision = response.header.map_or(0, |header| header.revision as u64);
            self.advance(revision);
        }
        None
    }

    fn apply(&mut self, events: &[StoreEvent]) {
        let resources = self.cache.resources().clone();
        let mut touched: HashMap<SmolStr, Touched> = HashMap::new();
        let mut last_revision = 0;
        for store_event in events {
            let Some(kv) = &store_event.kv else { continue };
            last_revision = kv.mod_revision as u64;
            let is_deletion = store_event.r#type() == EventType::Delete;
            if is_deletion {
                let witness = self.witness.as_mut().filter(|witness| witness.key == kv.key);
                witness.into_iter().for_each(|witness| witness.deleted = Some(last_revision));
            } else {
                self.remember(kv);
            }
            self.joining.keep(self.store.prefix(), store_event);
            let Some((resource, _, key)) = locate(&resources, self.store.prefix(), &kv.key) else { continue };
            let touched = touched.entry(resource.prefix.clone()).or_insert_with(|| Touched {
                resource: resource.clone(),
                snapshot: ResourceSnapshot::clone(&resource.current()),
                events: Vec::new(),
                ends_watchers: false,
            });
            touched.snapshot.last_change = last_revision;
            if is_deletion {
                touched.events.extend(remove(&mut touched.snapshot, key, last_revision).map(Arc::new));
            } else {
                match put(&mut touched.snapshot, resource, key, kv) {
                    Some(event) => touched.events.push(Arc::new(event)),
                    None => touched.ends_watchers = true,
                }
            }
        }
        for Touched { resource, snapshot, events, ends_watchers } in touched.into_values() {
            if ends_watchers { resource.reset(snapshot) } else { resource.publish(events, snapshot) }
        }
        self.advance(last_revision);
    }

    fn advance(&self, revision: u64) {
        self.cache.inner.revision.send_if_modified(|current| {
            let moved = revision > *current;
            *current = revision.max(*current);
            moved
        });
    }
}

/// What is known of an etcd key's prefix, that prefix, and the object's key behind it. Prefixes have one segment (`pods`) or
/// two (`services/specs`, `<group>/<plural>`).
pub(super) fn locate<'r, 'k, V>(
    prefixes: &'r HashMap<SmolStr, V>,
    store_prefix: &str,
    key: &'k [u8],
) -> Option<(&'r V, &'k str, &'k str)> {
    let suffix = std::str::from_utf8(key).ok()?.strip_prefix(store_prefix)?;
    let mut slashes = suffix.match_indices('/').map(|(at, _)| at);
    let at_slash = |at: usize| Some((prefixes.get(&suffix[..at])?, &suffix[..at], &suffix[at + 1..]));
    at_slash(slashes.next()?).or_else(|| at_slash(slashes.next()?))
}

/// None if the value cannot be read; the snapshot then says so.
pub(super) fn put(
    snapshot: &mut ResourceSnapshot,
    resource: &ResourceCache,
    key: &str,
    kv: &KeyValue,
) -> Option<ObjectEvent> {
    let key = SmolStr::new(key);
    // A copy: the value is a slice of the whole response, which would live as long as any object of it.
    let value = Bytes::copy_from_slice(&kv.value);
    let own = resource.own_writes.lock().take(&key, &value, kv.mod_revision as u64);
    let decode = || ApiObject::decode(&resource.kind, value.clone(), kv.mod_revision as u64);
    if cfg!(quick_build) && own.is_some() {
        let is_same = decode().is_ok_and(|read| read.is_stored_as(&value));
        assert!(is_same, "other servers would read {value:?} differently");
    }
    match own.map_or_else(decode, Ok) {
        Ok(mut object) => {
            resource.pack(&mut object, &key, &snapshot.objects);
            let object = Arc::new(object);
            snapshot.unreadable.remove(&key);
            let previous = snapshot.objects.insert(key, object.clone());
            snapshot.count_bytes(previous.as_deref(), Some(&object));
            let kind = if previous.is_some() { EventKind::Modified } else { EventKind::Added };
            Some(ObjectEvent::new(kind, object, previous))
        }
        Err(error) => {
            let full_key = String::from_utf8_lossy(&kv.key).into_owned();
            tracing::error!(key = full_key, %error, "an object in the store cannot be read: lists of its kind fail");
            let previous = snapshot.objects.remove(&key);
            snapshot.count_bytes(previous.as_deref(), None);
            snapshot.unreadable.insert(key, Arc::new(Unreadable { key: full_key, why: error.to_string() }));
            None
        }
    }
}

pub(super) fn remove(snapshot: &mut ResourceSnapshot, key: &str, revision: u64) -> Option<ObjectEvent> {
    snapshot.unreadable.remove(key);
    let previous = snapshot.objects.remove(key)?;
    snapshot.count_bytes(Some(&previous), None);
    let object = Arc::new(previous.deleted_at(revision));
    Some(ObjectEvent::new(EventKind::Deleted, object, Some(previous)))
}
