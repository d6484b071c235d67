//! The released feeds of the owner graph.

use balsa_client::{Client, Discovery, ResourceType};
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use super::feed::Feeds;
use crate::reconcile::world::graph_feeds as new;

pub struct GraphFeeds(new::GraphFeeds);

impl GraphFeeds {
    pub fn new(client: Client, feeds: Feeds, shutdown: CancellationToken) -> Self {
        Self(new::GraphFeeds::new(client, feeds.inner, shutdown))
    }

    pub async fn run(self, synced: oneshot::Sender<Vec<ResourceType>>) {
        self.0.run(synced).await;
    }

    pub async fn discover(&self) -> Option<Discovery> {
        self.0.discover().await
    }
}
