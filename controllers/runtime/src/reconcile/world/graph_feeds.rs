//! Keeps one metadata reflector per resource that can be collected: listed, watched and deleted.
//!
//! Discovers at the start, and again when a custom resource definition or an aggregated API changes, or such an API is down.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use balsa_client::{Client, Discovery, ResourceType};
use tokio::sync::{Notify, oneshot};
use tokio_util::sync::{CancellationToken, DropGuard};
use tracing::warn;

use super::feed::Feeds;

/// Lets a burst of definitions arrive before discovering again.
const SETTLE: Duration = Duration::from_millis(500);
/// A kind that cannot be watched must not stop the collection of all others.
const SYNC_WAIT: Duration = Duration::from_secs(10);
/// Between attempts while discovery fails.
const RETRY: Duration = Duration::from_secs(1);
/// Discovery lags behind a changed definition, and no watch tells when a stale API is fresh again.
const RECHECK: Duration = Duration::from_secs(10);

/// (apiVersion, plural)
type Name = (String, String);

pub struct GraphFeeds {
    client: Client,
    feeds: Feeds,
    running: BTreeMap<Name, DropGuard>,
    definitions_changed: Arc<Notify>,
    shutdown: CancellationToken,
}

impl GraphFeeds {
    pub fn new(client: Client, feeds: Feeds, shutdown: CancellationToken) -> Self {
        let definitions_changed = feeds.definitions_changed();
        Self { client, feeds, running: BTreeMap::new(), definitions_changed, shutdown }
    }

    /// `synced` gets the served resources when everything that existed at the start is in the graph.
    pub async fn run(mut self, synced: oneshot::Sender<Vec<ResourceType>>) {
        let mut synced = Some(synced);
        let mut has_changed = false;
        while let Some(discovery) = self.discover().await {
            let collectable = discovery.types.iter().filter(|ty| is_collectable(ty));
            let wanted: BTreeMap<Name, _> =
                collectable.map(|ty| ((ty.api_version(), ty.resource.clone()), ty)).collect();
            if !self.start(&wanted).await {
                return;
            }
            // The feed of a resource's old version stops only now, when that of its new version is complete.
            self.running.retain(|name, _| wanted.contains_key(name) || discovery.stale.contains(&name.0));
            if let Some(synced) = synced.take() {
                let _ = synced.send(discovery.types);
            }
            has_changed = tokio::select! {
                () = self.definitions_changed.notified() => true,
                () = tokio::time::sleep(RECHECK), if has_changed || !discovery.stale.is_empty() => false,
                () = self.shutdown.cancelled() => return,
            };
            if !self.pause(SETTLE).await {
                return;
            }
        }
    }

    /// `None` at shutdown.
    pub async fn discover(&self) -> Option<Discovery> {
        loop {
            match self.shutdown.run_until_cancelled(self.client.discover_all()).await? {
                Ok(discovery) => return Some(discovery),
                Err(error) => warn!(%error, "discovery failed; again"),
            }
            self.pause(RETRY).await;
        }
    }

    /// Starts the feeds that are missing, and waits for them. False at shutdown.
    async fn start(&mut self, wanted: &BTreeMap<Name, &ResourceType>) -> bool {
        for (name, ty) in wanted {
            if !self.running.contains_key(name) {
                let stop = self.shutdown.child_token();
                self.feeds.graph(ty, stop.clone());
                self.running.insert(name.clone(), stop.drop_guard());
            }
        }
        tokio::time::timeout(SYNC_WAIT, self.feeds.synced()).await.unwrap_or_else(|_| {
            warn!("some kinds cannot be watched; the owner graph goes on without them");
            true
        })
    }

    async fn pause(&self, time: Duration) -> bool {
        tokio::select! {
            () = tokio::time::sleep(time) => true,
            () = self.shutdown.cancelled() => false,
        }
    }
}

/// Events own nothing, are owned by nothing, and are many.
fn is_collectable(ty: &ResourceType) -> bool {
    let verbs = ["list", "watch", "delete"];
    verbs.iter().all(|verb| ty.supports(verb)) && !ty.resource.contains('/') && ty.resource != "events"
}
