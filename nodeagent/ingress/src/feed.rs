//! Runs a watch only while it is needed.

use std::sync::Arc;

use balsa_client::{Client, Reflector, Resource, Scope, Store};
use tokio::sync::Notify;
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::limits::SYNC_WAIT;

#[derive(Clone)]
pub struct Source {
    pub client: Client,
    /// Is notified of every event.
    pub changed: Arc<Notify>,
}

pub struct Feed<K> {
    source: Source,
    make: fn(Client) -> Reflector<K>,
    running: Option<(Store<K>, DropGuard)>,
}

impl Source {
    pub fn feed<K>(&self, make: fn(Client) -> Reflector<K>) -> Feed<K> {
        Feed { source: self.clone(), make, running: None }
    }

    pub fn all<K: Resource>(&self) -> Feed<K> {
        self.feed(|client| {
            Reflector::<K>::new(client, Scope::default()).trim(|it| it.metadata_mut().managed_fields = None)
        })
    }
}

impl<K: Send + Sync + 'static> Feed<K> {
    /// Starts or stops the watch. The store is empty if it is not needed, and `None` while it is incomplete.
    pub async fn read_if(&mut self, is_needed: bool) -> Option<Store<K>> {
        if is_needed {
            return self.read().await;
        }
        self.running = None;
        Some(Store::fixed(Vec::new(), Vec::new()))
    }

    pub async fn read(&mut self) -> Option<Store<K>> {
        if self.running.is_none() {
            tokio::time::timeout(SYNC_WAIT, self.start().wait_synced()).await.ok()?;
        }
        self.store().cloned().filter(Store::is_synced)
    }

    pub fn store(&self) -> Option<&Store<K>> {
        self.running.as_ref().map(|(store, _)| store)
    }

    fn start(&mut self) -> &Store<K> {
        let Source { client, changed } = self.source.clone();
        let mut reflector = (self.make)(client);
        let (store, mut events, stop) = (reflector.store(), reflector.subscribe(), CancellationToken::new());
        balsa_base::task::spawn(reflector.run(stop.clone()));
        balsa_base::task::spawn(async move {
            while events.recv().await.is_some() {
                changed.notify_one();
            }
        });
        &self.running.insert((store, stop.drop_guard())).0
    }
}
