//! Lists and watches one kind into a cache, and sends events to subscribers.
//!
//! ```text
//!  start ──► initial (resourceVersion 0: ADDED…, synced) ──► following ──stream broke──► resume from last seen
//!              ▲   keys not named again are deleted             │
//!              └────────────────── compacted ◄──────────────────┘
//! ```
//! The contract is in the module above. Between two subscriptions there is a pause, which grows while they end at once.
//! A store that was restored from a snapshot also shows as `compacted`: its revisions begin anew, below those seen before.

mod follow;
mod sink;

use std::sync::Arc;

use balsa_wire::resources::{Projection, Target, WatchCreate};
use futures::future::BoxFuture;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::api::Client;
use super::error::Error;
use super::json::{decode, with_api_version};
use super::object::{ObjectKey, PartialObject, Resource, ResourceType, target_of};
use super::store::{self, IndexFn, Store, Writer};
use sink::TypedSink;

/// Events buffered per subscriber before the reflector waits for it.
const EVENTS_PER_SUBSCRIBER: usize = 1024;

/// What changed.
#[derive(Debug)]
pub enum Event<K> {
    Applied {
        old: Option<Arc<K>>,
        new: Arc<K>,
    },
    /// The last state that was seen.
    Deleted(Arc<K>),
    /// What was seen is no longer known to be so: all that exists is told again, up to the next `Synced`.
    Restarted,
    /// The store holds everything that existed at this revision. It may be below those that were seen before a `Restarted`.
    Synced(u64),
}

impl<K> Clone for Event<K> {
    fn clone(&self) -> Self {
        match self {
            Self::Applied { old, new } => Self::Applied { old: old.clone(), new: new.clone() },
            Self::Deleted(object) => Self::Deleted(object.clone()),
            Self::Restarted => Self::Restarted,
            Self::Synced(revision) => Self::Synced(*revision),
        }
    }
}

/// Which objects of a kind; empty strings mean all.
#[derive(Clone, Debug, Default)]
pub struct Scope {
    pub namespace: String,
    pub label_selector: String,
    pub field_selector: String,
}

/// Keeps a store of `K` up to date while [`Reflector::run`] runs.
pub struct Reflector<K> {
    client: Client,
    target: Target,
    scope: Scope,
    projection: Projection,
    read: Read<K>,
    trim: fn(&mut K),
    indexes: Vec<(&'static str, IndexFn<K>)>,
    built: Option<(Writer<K>, Store<K>)>,
    subscribers: Vec<mpsc::Sender<Event<K>>>,
}

/// Turns the JSON of an event into the key and the value to store.
type Read<K> = Box<dyn Fn(&[u8]) -> Result<(ObjectKey, K), Error> + Send + Sync>;

/// A reflector that sees only metadata, of any resource type.
pub type MetadataReflector = Reflector<PartialObject>;

impl<K: Resource> Reflector<K> {
    pub fn new(client: Client, scope: Scope) -> Self {
        Self::digesting(client, scope, std::convert::identity::<K>)
    }
}

impl MetadataReflector {
    pub fn of_type(client: Client, ty: &ResourceType, scope: Scope) -> Self {
        Self::digesting_metadata(client, ty, scope, std::convert::identity)
    }
}

impl<K: Send + Sync + 'static> Reflector<K> {
    /// Watches the kind `R`, but stores and publishes only the digest of each object.
    pub fn digesting<R: Resource>(
        client: Client,
        scope: Scope,
        digest: impl Fn(R) -> K + Send + Sync + 'static,
    ) -> Self {
        let target = target_of::<R>(&scope.namespace, "", "");
        let read = move |json: &[u8]| {
            decode("watch event", json).map(|object: R| (ObjectKey::of(&object), digest(object)))
        };
        Self::build(client, target, scope, Projection::Full, Box::new(read))
    }

    /// Like [`Self::digesting`], for the metadata of any resource type.
    pub fn digesting_metadata(
        client: Client,
        ty: &ResourceType,
        scope: Scope,
        digest: impl Fn(PartialObject) -> K + Send + Sync + 'static,
    ) -> Self {
        let target = ty.target(&scope.namespace, "");
        let read = move |json: &[u8]| {
            decode("watch event", json)
                .map(|object: PartialObject| (ObjectKey::of_meta(&object.metadata), digest(object)))
        };
        Self::build(client, target, scope, Projection::Metadata, Box::new(read))
    }

    fn build(client: Client, target: Target, scope: Scope, projection: Projection, read: Read<K>) -> Self {
        Self {
            client,
            target,
            scope,
            projection,
            read,
            trim: |_| {},
            indexes: Vec::new(),
            built: None,
            subscribers: Vec::new(),
        }
    }

    /// Watches another version of the resource, whose objects the Rust type can hold too.
    pub fn in_version(self, version: &str) -> Self {
        if version == self.target.version {
            return self;
        }
        let (read, expected) = (self.read, format!("{}/{}", self.target.group, self.target.version));
        let read = Box::new(move |json: &[u8]| read(with_api_version(json, &expected)?.as_bytes()));
        Self { read, target: Target { version: version.to_owned(), ..self.target }, ..self }
    }

    /// Removes from each object, before it is stored, what no reader needs.
    pub fn trim(self, trim: fn(&mut K)) -> Self {
        Self { trim, ..self }
    }

    /// Declares an index. Must come before the first [`Reflector::store`].
    pub fn index(
        mut self,
        name: &'static str,
        values: impl Fn(&K) -> Vec<String> + Send + Sync + 'static,
    ) -> Self {
        assert!(self.built.is_none(), "index {name} declared after the store was handed out");
        self.indexes.push((name, Arc::new(values)));
        self
    }

    /// The reading handle of the store.
    pub fn store(&mut self) -> Store<K> {
        self.built().1.clone()
    }

    fn built(&mut self) -> &(Writer<K>, Store<K>) {
        let indexes = &mut self.indexes;
        self.built.get_or_insert_with(|| store::new(std::mem::take(indexes)))
    }

    /// A lossless, bounded stream of events: a subscriber that stops reading stops the reflector.
    pub fn subscribe(&mut self) -> mpsc::Receiver<Event<K>> {
        let (sender, receiver) = mpsc::channel(EVENTS_PER_SUBSCRIBER);
        self.subscribers.push(sender);
        receiver
    }

    /// Runs until shutdown. The future is boxed, so that all kinds share one loop and one type of task.
    pub fn run(mut self, shutdown: CancellationToken) -> BoxFuture<'static, ()> {
        let (writer, store) = self.built.take().unwrap_or_else(|| store::new(self.indexes));
        let sink = TypedSink {
            writer,
            _store: store,
            subscribers: self.subscribers,
            read: self.read,
            trim: self.trim,
            pending: None,
        };
        let create = WatchCreate {
            watch_id: 0,
            target: Some(self.target),
            resource_version: 0,
            label_selector: self.scope.label_selector,
            field_selector: self.scope.field_selector,
            projection: self.projection as i32,
        };
        follow::run(self.client, create, Box::new(sink), shutdown)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::time::Duration;

    use async_trait::async_trait;
    use bytes::Bytes;
    use futures::StreamExt;
    use futures::stream;
    use k8s_openapi::api::core::v1::Pod;
    use tokio_stream::wrappers::ReceiverStream;

    use super::super::transport::{Transport, WatchStream};
    use super::*;
    use balsa_wire::resources::watch_event::Type;
    use balsa_wire::resources::watch_request::Request;
    use balsa_wire::resources::watch_response::Response;
    use balsa_wire::resources::{
        CreateRequest, DeleteRequest, GetRequest, ListRequest, PatchRequest, UpdateRequest, WatchEvent,
        WatchEvents, WatchMark, WatchRequest, WatchResponse,
    };

    /// What a server does with watches, and how often it was asked.
    struct Server {
        asked: AtomicUsize,
        behaviour: Behaviour,
    }

    pub(crate) fn absent_server() -> Arc<dyn Transport> {
        Arc::new(Arc::new(Server { asked: AtomicUsize::new(0), behaviour: Behaviour::Away }))
    }

    enum Behaviour {
        Away,
        HangsUp,
        /// Answers the nth subscription.
        Answers(fn(usize) -> Vec<Response>),
    }

    #[async_trait]
    impl Transport for Arc<Server> {
        async fn get(&self, _: GetRequest) -> Result<Bytes, Error> {
            unimplemented()
        }
        async fn list(&self, _: ListRequest) -> Result<(Vec<Bytes>, u64), Error> {
            unimplemented()
        }
        async fn create(&self, _: CreateRequest) -> Result<Bytes, Error> {
            unimplemented()
        }
        async fn update(&self, _: UpdateRequest) -> Result<Bytes, Error> {
            unimplemented()
        }
        async fn patch(&self, _: PatchRequest) -> Result<Bytes, Error> {
            unimplemented()
        }
        async fn delete(&self, _: DeleteRequest) -> Result<Bytes, Error> {
            unimplemented()
        }
        async fn discover(&self) -> Result<Vec<ResourceType>, Error> {
            unimplemented()
        }

        async fn watch(&self, mut requests: mpsc::Receiver<WatchRequest>) -> Result<WatchStream, Error> {
            let answers = match self.behaviour {
                Behaviour::Answers(answers) => answers,
                Behaviour::Away => {
                    self.asked.fetch_add(1, Ordering::Relaxed);
                    return Err(Error::Config("away".to_owned()));
                }
                Behaviour::HangsUp => {
                    self.asked.fetch_add(1, Ordering::Relaxed);
                    return Ok(stream::empty().boxed());
                }
            };
            let (sender, stream) = mpsc::channel(16);
            let server = self.clone();
            tokio::spawn(async move {
                while let Some(request) = requests.recv().await {
                    let Some(Request::Create(create)) = request.request else { continue };
                    for response in answers(server.asked.fetch_add(1, Ordering::Relaxed)) {
                        let answer = WatchResponse { watch_id: create.watch_id, response: Some(response) };
                        sender.send(Ok(answer)).await.expect("the client listens");
                    }
                }
            });
            Ok(ReceiverStream::new(stream).boxed())
        }
    }

    fn unimplemented<T>() -> Result<T, Error> {
        Err(Error::Config("only watches are served".to_owned()))
    }

    fn start(behaviour: Behaviour) -> (Arc<Server>, mpsc::Receiver<Event<Pod>>) {
        let server = Arc::new(Server { asked: AtomicUsize::new(0), behaviour });
        let client = Client::over(Arc::new(server.clone()), "test");
        let mut reflector = Reflector::<Pod>::new(client, Scope::default());
        let events = reflector.subscribe();
        tokio::spawn(reflector.run(CancellationToken::new()));
        (server, events)
    }

    #[tokio::test(start_paused = true)]
    async fn a_server_that_ends_each_watch_at_once_is_not_asked_without_a_pause() {
        let compacted = |_| vec![Response::Compacted(WatchMark::default())];
        for behaviour in [Behaviour::Away, Behaviour::HangsUp, Behaviour::Answers(compacted)] {
            let (server, _events) = start(behaviour);
            tokio::time::sleep(Duration::from_secs(60)).await;
            let asked = server.asked.load(Ordering::Relaxed);
            assert!((5..100).contains(&asked), "asked {asked} times in a minute");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn an_overloaded_server_is_asked_ever_more_rarely() {
        let (server, _events) = start(Behaviour::Answers(|_| {
            vec![Response::Ended(balsa_wire::resources::WatchEnd { status: r#"{"code":429}"#.into() })]
        }));
        tokio::time::sleep(Duration::from_secs(120)).await;
        assert!((5..15).contains(&server.asked.load(Ordering::Relaxed)));
    }

    fn answers(json: &'static str) -> Vec<Response> {
        let event = WatchEvent {
            r#type: Type::Added as i32,
            json: Bytes::from_static(json.as_bytes()),
            resource_version: 1,
        };
        vec![
            Response::Events(WatchEvents { events: vec![event] }),
            Response::Synced(WatchMark { resource_version: 1 }),
            Response::Compacted(WatchMark::default()),
        ]
    }

    #[tokio::test(start_paused = true)]
    async fn an_object_that_cannot_be_read_is_not_told_as_deleted() {
        let (_server, mut events) = start(Behaviour::Answers(|asked| match asked {
            0 => answers(r#"{"apiVersion":"v1","kind":"Pod","metadata":{"name":"a","namespace":"b"}}"#),
            _ => answers(
                r#"{"apiVersion":"v1","kind":"Pod","metadata":{"name":"a","namespace":"b"},"spec":7}"#,
            ),
        }));
        assert!(matches!(events.recv().await, Some(Event::Applied { .. })));
        for _ in 0..3 {
            assert!(matches!(events.recv().await, Some(Event::Synced(1))));
            assert!(matches!(events.recv().await, Some(Event::Restarted)));
        }
    }
}
