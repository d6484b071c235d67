//! Resources that come and go while the server runs.
//!
//! ```text
//! begin ──► events of the prefix are kept ──► read the store at a revision R ──► wait until the cache is at R
//!   ▲                                                                                  │
//!   └── the cache was filled anew meanwhile ◄── complete: state of R, and the kept events after R ──► served
//! ```
//! Reading and decoding happen in the caller's task; the reflector, which alone changes the cache, merges.

use std::collections::HashMap;
use std::sync::Arc;

use balsa_kinds::kinds::Kind;
use balsa_schema::error::{ApiError, GroupResource};
use balsa_wire::etcd::mvccpb::Event as StoreEvent;
use balsa_wire::etcd::mvccpb::event::EventType;
use smol_str::SmolStr;
use tokio::sync::oneshot;

use super::reflector::{locate, put, remove};
use super::{Cache, ResourceCache, ResourceSnapshot};
use crate::limits;
use crate::storage::{Store, prefix_end};

/// What the reflector is asked to do.
pub(super) enum Command {
    /// Keep the events of a prefix from now on.
    Begin { prefix: SmolStr, begun: oneshot::Sender<()> },
    /// Serve the resource, whose snapshot is the state of an earlier revision. False: events after it are missing.
    Complete { resource: Arc<ResourceCache>, completed: oneshot::Sender<bool> },
    /// Forget a resource and end its watchers.
    Remove { prefix: SmolStr },
}

/// Events of the prefixes that are being read, oldest first.
#[derive(Default)]
pub(super) struct Joining(HashMap<SmolStr, Vec<StoreEvent>>);

impl Joining {
    /// Keeps the event if it belongs to a resource that is being read.
    pub(super) fn keep(&mut self, store_prefix: &str, event: &StoreEvent) {
        if self.0.is_empty() {
            return;
        }
        let Some(kv) = &event.kv else { return };
        let Some((_, prefix, _)) = locate(&self.0, store_prefix, &kv.key) else { return };
        self.0.entry(SmolStr::new(prefix)).or_default().push(event.clone());
    }

    /// Events are missing: what is being read must begin anew.
    pub(super) fn clear(&mut self) {
        self.0.clear();
    }
}

impl Cache {
    /// Serves the resource of a kind, in place of what was served at its prefix. Returns once its state is complete.
    pub async fn add(&self, store: &Store, kind: &Arc<Kind>) -> Result<(), ApiError> {
        let prefix = SmolStr::new(kind.prefix().ok_or_else(ApiError::method_not_allowed)?);
        loop {
            let (begun, has_begun) = oneshot::channel();
            self.command(Command::Begin { prefix: prefix.clone(), begun }).await?;
            has_begun.await.map_err(|_| stopping())?;
            let resource = Arc::new(ResourceCache::new(&prefix, kind.clone()));
            let snapshot = read(store, &resource).await?;
            let revision = snapshot.last_change;
            resource.reset(snapshot);
            self.wait_for(revision).await?;
            let (completed, is_complete) = oneshot::channel();
            self.command(Command::Complete { resource, completed }).await?;
            if is_complete.await.map_err(|_| stopping())? {
                return Ok(());
            }
        }
    }

    /// Forgets what was served at a prefix.
    pub async fn remove(&self, prefix: &str) -> Result<(), ApiError> {
        self.command(Command::Remove { prefix: SmolStr::new(prefix) }).await
    }

    async fn command(&self, command: Command) -> Result<(), ApiError> {
        self.inner.commands.send(command).await.map_err(|_| stopping())
    }

    /// Called by the reflector.
    pub(super) fn obey(&self, joining: &mut Joining, store_prefix: &str, command: Command) {
        match command {
            Command::Begin { prefix, begun } => {
                joining.0.insert(prefix, Vec::new());
                // A caller that has gone will not complete; the next one begins anew.
                let _ = begun.send(());
            }
            Command::Complete { resource, completed } => {
                let kept = joining.0.remove(&resource.prefix);
                let is_complete = kept.is_some();
                if let Some(events) = kept {
                    catch_up(&resource, store_prefix, &events);
                    self.replace(&resource.prefix.clone(), Some(resource));
                }
                let _ = completed.send(is_complete);
            }
            Command::Remove { prefix } => {
                joining.0.remove(&prefix);
                self.replace(&prefix, None);
            }
        }
    }

    fn replace(&self, prefix: &str, resource: Option<Arc<ResourceCache>>) {
        let mut resources = self.resources().as_ref().clone();
        let old = match resource.clone() {
            Some(resource) => resources.insert(SmolStr::new(prefix), resource),
            None => resources.remove(prefix),
        };
        self.inner.resources.store(Arc::new(resources));
        if let Some(old) = old {
            old.retire(resource, self.revision());
        }
    }
}

/// Applies the events that are newer than the resource's state. Nobody watches it yet.
fn catch_up(resource: &ResourceCache, store_prefix: &str, events: &[StoreEvent]) {
    let mut snapshot = ResourceSnapshot::clone(&resource.current());
    let start = snapshot.last_change;
    for event in events {
        let Some(kv) = event.kv.as_ref().filter(|kv| kv.mod_revision as u64 > start) else { continue };
        let Some(key) = key_within(store_prefix, &resource.prefix, &kv.key) else { continue };
        snapshot.last_change = kv.mod_revision as u64;
        if event.r#type() == EventType::Delete {
            remove(&mut snapshot, key, kv.mod_revision as u64);
        } else {
            put(&mut snapshot, resource, key, kv);
        }
    }
    resource.reset(snapshot);
}

fn key_within<'k>(store_prefix: &str, prefix: &str, key: &'k [u8]) -> Option<&'k str> {
    std::str::from_utf8(key).ok()?.strip_prefix(store_prefix)?.strip_prefix(prefix)?.strip_prefix('/')
}

/// All objects of one revision.
pub(super) async fn read(store: &Store, resource: &ResourceCache) -> Result<ResourceSnapshot, ApiError> {
    let store_prefix = store.prefix();
    let mut start = format!("{store_prefix}{}/", resource.prefix).into_bytes();
    let end = prefix_end(&start);
    let mut snapshot = ResourceSnapshot::default();
    loop {
        let page = store.range(start, end.clone(), limits::FILL_PAGE_KEYS, snapshot.last_change).await;
        let page = page.map_err(|error| {
            error.into_api(&GroupResource::new(&resource.kind.group, &resource.kind.plural), "")
        })?;
        if snapshot.last_change == 0 {
            snapshot.last_change = page.revision;
        }
        for kv in &page.kvs {
            if let Some(key) = key_within(store_prefix, &resource.prefix, &kv.key) {
                put(&mut snapshot, resource, key, kv);
            }
        }
        let Some(last) = page.kvs.last().filter(|_| page.more) else { return Ok(snapshot) };
        start = [last.key.as_ref(), b"\0"].concat();
    }
}

fn stopping() -> ApiError {
    ApiError::service_unavailable("the server is stopping")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cache::ApiObject;

    #[test]
    fn a_request_that_holds_a_replaced_resource_sees_its_objects_and_cannot_watch_it() {
        let kind = balsa_kinds::kinds::lookup("", "v1", "namespaces").unwrap();
        let filled = |name: &str| {
            let json = serde_json::json!({ "metadata": { "name": name } }).to_string();
            let object = Arc::new(ApiObject::decode(kind, json.into(), 5).unwrap());
            Cache::of_objects(kind, [object].into_iter(), 5)
        };
        let cache = filled("first");
        let held = cache.resource(kind).unwrap();
        for name in ["second", "third"] {
            cache.replace(&held.prefix, filled(name).resource(kind));
            assert!(held.current().get("", name).is_some());
        }
        let mut position = held.position_after(5).unwrap();
        assert!(held.read_about(None, &mut position, &mut Vec::new()).is_err());
    }
}
