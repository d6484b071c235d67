//! Serves a cluster in memory over the client's transport: the real feeds, driver, actor and scheduler run against it.
//!
//! A bound pod is Ready at once. Writes are refused as an apiserver would: conflict, not found, already exists.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use async_trait::async_trait;
use balsa_client::transport::{Transport, WatchStream};
use balsa_client::{Client, Error, ObjectKey};
use balsa_controller_runtime::reconcile::act::Actor;
use balsa_controller_runtime::reconcile::world::World;
use balsa_controller_runtime::recorder::Recorder;
use balsa_controller_runtime::target::Deletion;
use balsa_wire::resources::watch_event::Type;
use balsa_wire::resources::watch_request::Request;
use balsa_wire::resources::watch_response::Response;
use balsa_wire::resources::{
    CreateRequest, DeleteRequest, GetRequest, ListRequest, PatchRequest, ResourceType, Target, UpdateRequest,
    WatchCreate, WatchEvent, WatchEvents, WatchMark, WatchRequest, WatchResponse,
};
use bytes::Bytes;
use futures::StreamExt;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Status;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::sync::{RwLock, RwLockWriteGuard, mpsc, watch};
use tokio_stream::wrappers::UnboundedReceiverStream;

use crate::fake::{Cluster, Id, Snapshot, plural_of};
use crate::outside::{not_found, resource};

#[derive(Clone, Default)]
pub struct Server(Arc<Shared>);

#[derive(Default)]
struct Shared {
    state: Mutex<State>,
    /// Closed by a test to keep creates on their way.
    gate: RwLock<()>,
    waiting: AtomicUsize,
    /// Counts writes.
    writes: watch::Sender<u64>,
}

#[derive(Default)]
struct State {
    cluster: Cluster,
    watchers: Vec<Watcher>,
    /// Watches hang: they tell nothing, and do not end.
    is_mute: bool,
    created: Vec<Id>,
    addresses: usize,
}

struct Watcher {
    create: WatchCreate,
    answers: mpsc::UnboundedSender<Result<WatchResponse, Error>>,
}

/// The kinds of each group. All have the version `v1`.
const KINDS: [(&str, &[&str]); 6] = [
    ("", &["Pod", "Node", "Namespace", "Service", "Endpoints", "ServiceAccount", "ConfigMap", "Event"]),
    ("apps", &["Deployment", "ReplicaSet", "DaemonSet", "ControllerRevision"]),
    ("discovery.k8s.io", &["EndpointSlice"]),
    ("coordination.k8s.io", &["Lease"]),
    ("rbac.authorization.k8s.io", &["ClusterRole", "Role"]),
    ("resource.k8s.io", &["DeviceClass", "ResourceClaim", "ResourceSlice"]),
];

impl Server {
    pub fn client(&self) -> Client {
        Client::over(Arc::new(self.clone()), "test")
    }

    /// The recorder stops with the test's runtime.
    pub fn recorder(&self) -> Recorder {
        Recorder::start(self.client(), "test", Default::default())
    }

    #[doc(hidden)]
    pub fn actor_on(&self, world: Arc<World>) -> Actor {
        Actor::new(self.client(), world, self.recorder())
    }

    /// Writes of clients and of users so far.
    pub fn writes(&self) -> u64 {
        *self.0.writes.borrow()
    }

    /// Lets no create through until the guard is dropped.
    pub async fn close_gate(&self) -> RwLockWriteGuard<'_, ()> {
        self.0.gate.write().await
    }

    /// Creates before the closed gate.
    pub fn waiting(&self) -> usize {
        self.0.waiting.load(Ordering::Relaxed)
    }

    /// Reads or writes the cluster as a user would.
    #[doc(hidden)]
    pub fn as_user<T>(&self, user: impl FnOnce(&mut Cluster) -> T) -> T {
        self.change(|state| user(&mut state.cluster))
    }

    /// Watches hang until [`Server::restore`].
    pub fn mute(&self) {
        self.0.state.lock().is_mute = true;
    }

    /// The store becomes what it was, with its revisions, and every watch has to begin anew.
    pub fn restore(&self, snapshot: Snapshot) {
        let mut state = self.0.state.lock();
        state.cluster.restore(snapshot);
        state.is_mute = false;
        let mark = WatchMark { resource_version: state.cluster.revision() };
        state.watchers.drain(..).for_each(|watcher| watcher.send(Response::Compacted(mark)));
    }

    pub fn created(&self, kind: &str) -> usize {
        self.0.state.lock().created.iter().filter(|(of, _)| of == kind).count()
    }

    /// Waits until the cluster looks as wanted.
    #[doc(hidden)]
    pub async fn wait_until(&self, what: &str, wanted: impl Fn(&Cluster) -> bool) {
        let mut writes = self.0.writes.subscribe();
        let reached = async {
            while !wanted(&self.0.state.lock().cluster) {
                writes.changed().await.expect("the server lives as long as the test");
            }
        };
        let limit = std::time::Duration::from_secs(30);
        tokio::time::timeout(limit, reached).await.unwrap_or_else(|_| panic!("not within {limit:?}: {what}"));
    }

    fn write(&self, write: impl FnOnce(&mut State) -> Result<Value, Error>) -> Result<Bytes, Error> {
        self.change(write).map(|object| bytes(&object))
    }

    fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.0.state.lock();
        let result = change(&mut state);
        state.tell_watchers();
        drop(state);
        self.0.writes.send_modify(|count| *count += 1);
        result
    }
}

impl State {
    fn tell_watchers(&mut self) {
        self.cluster.take_changes();
        let log = self.cluster.take_log();
        for (object, removed) in log.into_iter().filter(|_| !self.is_mute) {
            let ty = if removed { Type::Deleted } else { Type::Modified };
            for watcher in self.watchers.iter().filter(|watcher| watcher.selects(&object)) {
                watcher.send(Response::Events(WatchEvents { events: vec![event(ty, &object)] }));
            }
        }
    }

    fn find(&self, id: &Id) -> Result<Value, Error> {
        let found = self.cluster.get(&id.0, &id.1).cloned();
        found.ok_or_else(|| not_found(&id.1.name))
    }

    /// The object, if it is still in the state that `wanted` names.
    fn guarded(&self, id: &Id, wanted: &Value) -> Result<Value, Error> {
        let present = self.find(id)?;
        for field in ["uid", "resourceVersion"] {
            if !wanted[field].is_null() && wanted[field] != present["metadata"][field] {
                return Err(conflict("Conflict", "the object has been modified".to_owned()));
            }
        }
        Ok(present)
    }

    fn run_pod(&mut self, key: &ObjectKey, node: &str) {
        self.addresses += 1;
        let address = format!("10.0.{}.{}", self.addresses / 250, self.addresses % 250 + 1);
        let ready =
            json!({ "type": "Ready", "status": "True", "lastTransitionTime": "2026-01-01T00:00:00Z" });
        let status = json!({ "phase": "Running", "podIP": address, "conditions": [ready] });
        self.cluster.patch("Pod", key, &json!({ "spec": { "nodeName": node }, "status": status }));
    }
}

impl Watcher {
    fn selects(&self, object: &Value) -> bool {
        let target = self.create.target.clone().unwrap_or_default();
        let meta = &object["metadata"];
        let name = self.create.field_selector.strip_prefix("metadata.name=");
        object["kind"] == json!(kind_of(&target))
            && (target.namespace.is_empty() || meta["namespace"] == json!(target.namespace))
            && name.is_none_or(|name| meta["name"] == json!(name))
    }

    fn send(&self, response: Response) {
        let answer = WatchResponse { watch_id: self.create.watch_id, response: Some(response) };
        let _ = self.answers.send(Ok(answer));
    }

    /// What exists, then the mark.
    fn begin(&self, cluster: &Cluster) {
        let events =
            cluster.all().filter(|object| self.selects(object)).map(|object| event(Type::Added, object));
        self.send(Response::Events(WatchEvents { events: events.collect() }));
        self.send(Response::Synced(WatchMark { resource_version: cluster.revision() }));
    }
}

#[async_trait]
impl Transport for Server {
    async fn get(&self, request: GetRequest) -> Result<Bytes, Error> {
        let id = id_of(&request.target.unwrap_or_default());
        self.0.state.lock().find(&id).map(|object| bytes(&object))
    }

    async fn list(&self, request: ListRequest) -> Result<(Vec<Bytes>, u64), Error> {
        let target = request.target.unwrap_or_default();
        let state = self.0.state.lock();
        let listed = state.cluster.keys(&kind_of(&target)).into_iter();
        let listed = listed.filter(|key| target.namespace.is_empty() || key.namespace == target.namespace);
        let objects = listed.map(|key| state.find(&(kind_of(&target), key)).map(|object| bytes(&object)));
        Ok((objects.collect::<Result<_, _>>()?, state.cluster.revision()))
    }

    async fn create(&self, request: CreateRequest) -> Result<Bytes, Error> {
        let target = request.target.unwrap_or_default();
        let body: Value = serde_json::from_slice(&request.json).expect("JSON");
        self.0.waiting.fetch_add(1, Ordering::Relaxed);
        let _open = self.0.gate.read().await;
        self.0.waiting.fetch_sub(1, Ordering::Relaxed);
        self.write(|state| {
            if target.subresource == "binding" {
                let id = id_of(&target);
                state.guarded(&id, &json!({ "uid": body["metadata"]["uid"] }))?;
                state.run_pod(&id.1, body["target"]["name"].as_str().unwrap_or_default());
                return Ok(json!({ "kind": "Status", "apiVersion": "v1", "status": "Success" }));
            }
            let id = crate::fake::id_of(&body);
            if state.cluster.get(&id.0, &id.1).is_some() {
                return Err(conflict("AlreadyExists", format!("{} \"{}\" already exists", id.0, id.1.name)));
            }
            let object = state.cluster.create(body);
            state.created.push(crate::fake::id_of(&object));
            Ok(object)
        })
    }

    async fn update(&self, request: UpdateRequest) -> Result<Bytes, Error> {
        let target = request.target.unwrap_or_default();
        let body: Value = serde_json::from_slice(&request.json).expect("JSON");
        self.write(|state| {
            let id = id_of(&target);
            state.guarded(&id, &body["metadata"])?;
            state.cluster.replace(body, target.subresource == "status");
            state.find(&id)
        })
    }

    async fn patch(&self, request: PatchRequest) -> Result<Bytes, Error> {
        let id = id_of(&request.target.unwrap_or_default());
        let body: Value = serde_json::from_slice(&request.body).expect("JSON");
        self.write(|state| {
            let before = state.guarded(&id, &body["metadata"])?;
            state.cluster.patch(&id.0, &id.1, &body);
            Ok(state.find(&id).unwrap_or(before))
        })
    }

    async fn delete(&self, request: DeleteRequest) -> Result<Bytes, Error> {
        let id = id_of(&request.target.unwrap_or_default());
        let options: Value = serde_json::from_slice(&request.options).unwrap_or_default();
        self.write(|state| {
            let object = state.guarded(&id, &options["preconditions"])?;
            state.cluster.delete(&id.0, &id.1, &Deletion::default());
            Ok(object)
        })
    }

    async fn discover(&self) -> Result<Vec<ResourceType>, Error> {
        let verbs: Vec<_> = ["list", "watch", "delete"].map(str::to_owned).into();
        Ok(kinds()
            .map(|(group, kind)| ResourceType { verbs: verbs.clone(), ..resource(group, kind) })
            .collect())
    }

    async fn watch(&self, mut requests: mpsc::Receiver<WatchRequest>) -> Result<WatchStream, Error> {
        let (answers, stream) = mpsc::unbounded_channel();
        let server = self.clone();
        tokio::spawn(async move {
            while let Some(request) = requests.recv().await {
                let Some(Request::Create(create)) = request.request else { continue };
                let watcher = Watcher { create, answers: answers.clone() };
                let mut state = server.0.state.lock();
                watcher.begin(&state.cluster);
                state.watchers.push(watcher);
            }
        });
        Ok(UnboundedReceiverStream::new(stream).boxed())
    }
}

fn kinds() -> impl Iterator<Item = (&'static str, &'static str)> {
    KINDS.into_iter().flat_map(|(group, kinds)| kinds.iter().map(move |kind| (group, *kind)))
}

fn kind_of(target: &Target) -> String {
    let known = kinds().find(|(group, kind)| *group == target.group && plural_of(kind) == target.resource);
    known.map(|(_, kind)| kind.to_owned()).unwrap_or_default()
}

fn id_of(target: &Target) -> Id {
    (kind_of(target), ObjectKey::new(&target.namespace, &target.name))
}

fn event(ty: Type, object: &Value) -> WatchEvent {
    let revision = object["metadata"]["resourceVersion"].as_str().and_then(|text| text.parse().ok());
    WatchEvent { r#type: ty as i32, json: bytes(object), resource_version: revision.unwrap_or(0) }
}

fn conflict(reason: &str, message: String) -> Error {
    Error::Api(Box::new(Status {
        code: Some(409),
        reason: Some(reason.to_owned()),
        message: Some(message),
        ..Status::default()
    }))
}

fn bytes(object: &Value) -> Bytes {
    serde_json::to_vec(object).expect("JSON").into()
}
