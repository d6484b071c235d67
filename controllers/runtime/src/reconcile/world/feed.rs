//! Feeds: reflectors into the World's tables and graph, and every change on to the driver.
//!
//! Promised: the World has a change before the driver hears of it; a feed that falls behind slows its watch, it never skips.

use std::sync::Arc;

use balsa_client::{Client, Event, PartialObject, Reflector, Resource, ResourceType, Scope};
use tokio::sync::{Notify, mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use super::graph::{GraphChange, Vertex};
use super::table_feed::{AnyTable, Delivery, Sink, feed_table};
use super::{Change, Listener, World};
use crate::promoted;
use crate::target::{KindRef, kind_of};

/// Starts feeds and remembers which have not shown everything yet.
pub struct Feeds {
    client: Client,
    pub(super) world: Arc<World>,
    changes: Arc<dyn Listener>,
    shutdown: CancellationToken,
    unsynced: Vec<oneshot::Receiver<()>>,
    definitions_changed: Arc<Notify>,
}

impl Feeds {
    pub fn new(
        client: Client,
        world: Arc<World>,
        changes: impl Listener,
        shutdown: CancellationToken,
    ) -> Self {
        let definitions_changed = Arc::new(Notify::new());
        Self {
            client,
            world,
            changes: Arc::new(changes),
            shutdown,
            unsynced: Vec::new(),
            definitions_changed,
        }
    }

    /// Rung when a kind may have come or gone.
    pub fn definitions_changed(&self) -> Arc<Notify> {
        self.definitions_changed.clone()
    }

    /// Feeds the table of `K`.
    pub(crate) fn table<K: Resource>(&mut self, sink: Sink<K>) {
        self.table_in(sink, promoted::version::<K>());
    }

    fn table_in<K: Resource>(&mut self, sink: Sink<K>, version: &str) {
        let sink = Arc::new(sink);
        for scope in &sink.scopes {
            if scope.namespace.is_empty() && scope.field_selector.is_empty() {
                sink.table.mark_whole();
            }
            let target = sink.clone();
            let reflector = Reflector::digesting(self.client.clone(), scope.clone(), move |object| {
                Delivery::of(&target, object)
            });
            self.start(reflector.in_version(version), Box::new(sink.clone()));
        }
    }

    /// The same, but a kind that the server has switched off is not waited for. Its feed keeps asking only if the kind is stable.
    pub(crate) fn table_if_served<K: Resource>(&mut self, sink: Sink<K>, served: &[ResourceType]) {
        if let Some(version) = promoted::served_version::<K>(served) {
            return self.table_in(sink, version);
        }
        let is_stable = !K::VERSION.contains("alpha") && !K::VERSION.contains("beta");
        // Discovery names a kind in its preferred version only. A stable one is served beside that.
        if is_stable && served.iter().any(|ty| ty.group == K::GROUP && ty.kind == K::KIND) {
            return self.table(sink);
        }
        if is_stable {
            let awaited = self.unsynced.len();
            self.table(sink);
            self.unsynced.truncate(awaited);
        }
    }

    fn start(&mut self, mut reflector: Reflector<Delivery>, table: Box<dyn AnyTable>) {
        let events = reflector.subscribe();
        let (synced, on_synced) = oneshot::channel();
        self.unsynced.push(on_synced);
        balsa_base::task::spawn(reflector.run(self.shutdown.clone()));
        balsa_base::task::spawn(feed_table(self.world.clone(), table, events, self.changes.clone(), synced));
    }

    /// Feeds the objects of one resource into the graph, until `stop`.
    pub fn graph(&mut self, resource: &ResourceType, stop: CancellationToken) {
        let kind = Arc::new(kind_of(resource));
        let own = kind.clone();
        let vertex = move |object: PartialObject| Vertex::new(own.clone(), &object.metadata);
        let mut reflector =
            Reflector::digesting_metadata(self.client.clone(), resource, Scope::default(), vertex);
        let events = reflector.subscribe();
        let (synced, on_synced) = oneshot::channel();
        self.unsynced.push(on_synced);
        balsa_base::task::spawn(reflector.run(stop));
        let bell = defines_kinds(&kind).then(|| self.definitions_changed.clone());
        let feed = GraphFeed { world: self.world.clone(), kind, changes: self.changes.clone(), bell };
        let shutdown = self.shutdown.clone();
        balsa_base::task::spawn(async move {
            feed.run(events, synced).await;
            if !shutdown.is_cancelled() {
                feed.withdraw().await;
            }
        });
    }

    /// Waits until every feed started so far has shown all that existed. False at shutdown.
    pub async fn synced(&mut self) -> bool {
        for feed in self.unsynced.drain(..) {
            tokio::select! {
                done = feed => if done.is_err() { return false },
                () = self.shutdown.cancelled() => return false,
            }
        }
        true
    }
}

struct GraphFeed {
    world: Arc<World>,
    kind: Arc<KindRef>,
    changes: Arc<dyn Listener>,
    /// Present for kinds whose objects define kinds.
    bell: Option<Arc<Notify>>,
}

impl GraphFeed {
    async fn run(&self, mut events: mpsc::Receiver<Event<Vertex>>, synced: oneshot::Sender<()>) {
        let mut synced = Some(synced);
        while let Some(event) = events.recv().await {
            let change = match event {
                Event::Applied { old, new } => {
                    // A list shows an object that was deleted and created again as one change.
                    if let Some(old) = old.filter(|old| old.uid != new.uid)
                        && !self.changes.tell(Change::Graph(self.deleted(old))).await
                    {
                        return;
                    }
                    self.applied(new)
                }
                Event::Deleted(last) => self.deleted(last),
                Event::Restarted => {
                    // In a store that was restored, owners that were gone may exist again.
                    self.world.findings.forget_owners();
                    continue;
                }
                Event::Synced(_) => {
                    if let Some(synced) = synced.take() {
                        let _ = synced.send(());
                    }
                    continue;
                }
            };
            if let Some(bell) = &self.bell {
                bell.notify_one();
            }
            if !self.changes.tell(Change::Graph(change)).await {
                return;
            }
        }
    }

    /// Removes what this feed put into the graph, since no watch will report the deletions.
    async fn withdraw(&self) {
        for vertex in self.world.graph.fed_as(&self.kind) {
            let old = self.world.graph.remove(&vertex.uid);
            if !self.changes.tell(Change::Graph(GraphChange { vertex, old, removed: true })).await {
                return;
            }
        }
    }

    fn applied(&self, vertex: Arc<Vertex>) -> GraphChange {
        let old = self.world.graph.apply(vertex.clone());
        GraphChange { vertex, old, removed: false }
    }

    fn deleted(&self, vertex: Arc<Vertex>) -> GraphChange {
        let uid = &vertex.uid;
        let old = self.world.graph.remove(uid);
        self.world.findings.forget_owner(uid);
        GraphChange { vertex, old, removed: true }
    }
}

fn defines_kinds(kind: &KindRef) -> bool {
    matches!(kind.kind.as_str(), "CustomResourceDefinition" | "APIService")
}
