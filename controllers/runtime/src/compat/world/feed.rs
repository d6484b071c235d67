//! The released feeds, which send released changes.

use std::sync::Arc;

use balsa_client::{Client, ResourceType};
use tokio::sync::{Notify, mpsc};
use tokio_util::sync::CancellationToken;

use super::{Change, Source, Tabled, World};
use crate::reconcile::world as new;
use crate::reconcile::world::table_feed::Sink;

pub struct Feeds {
    pub(super) inner: new::feed::Feeds,
    world: Arc<World>,
}

impl Feeds {
    pub fn new(
        client: Client,
        world: Arc<World>,
        changes: mpsc::Sender<Change>,
        shutdown: CancellationToken,
    ) -> Self {
        Self { inner: new::feed::Feeds::new(client, world.successor(), changes, shutdown), world }
    }

    pub fn definitions_changed(&self) -> Arc<Notify> {
        self.inner.definitions_changed()
    }

    pub fn table<K: Tabled>(&mut self) {
        self.inner.table(self.sink::<K>());
    }

    pub fn table_if_served<K: Tabled>(&mut self, served: &[ResourceType]) {
        self.inner.table_if_served(self.sink::<K>(), served);
    }

    pub fn tables(&mut self, served: &[ResourceType]) {
        self.tables_of(Source::ALL, served);
    }

    pub fn tables_of(&mut self, sources: &[Source], served: &[ResourceType]) {
        self.inner.tables_of(&Source::successors(sources), served);
    }

    pub fn graph(&mut self, resource: &ResourceType, stop: CancellationToken) {
        self.inner.graph(resource, stop);
    }

    pub async fn synced(&mut self) -> bool {
        self.inner.synced().await
    }

    fn sink<K: Tabled>(&self) -> Sink<K> {
        Sink {
            scopes: K::scopes(),
            trim: K::trim,
            table: K::table(&self.world).clone(),
            change: |delta| K::change(delta).into(),
        }
    }
}

#[async_trait::async_trait]
impl new::Listener for mpsc::Sender<Change> {
    async fn tell(&self, change: new::Change) -> bool {
        match Change::of(change) {
            Some(change) => self.send(change).await.is_ok(),
            None => !self.is_closed(),
        }
    }
}
