//! What a pod's author writes into annotations or the status gives the pod no rights on the node.

use std::sync::Arc;

use async_trait::async_trait;
use balsa_client::{Error, ObjectKey};
use k8s_openapi::api::core::v1::Pod;
use parking_lot::Mutex;
use serde_json::{Value, from_value, json};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::dispatch::{Dispatch, Sources};
use super::fault_test::settle;
use super::worker_test;
use crate::admission::Ledger;
use crate::api_link::{ApiLink, Change};
use crate::pod::facts::{CONFIG_MIRROR, CONFIG_SOURCE};
use crate::runtime::fake::Fake;

/// Records the uids of the pods that the agent deletes.
#[derive(Default)]
struct Api(Mutex<Vec<String>>);

#[async_trait]
impl ApiLink for Api {
    async fn delete_pod(&self, _: &ObjectKey, uid: &str) -> Result<(), Error> {
        self.0.lock().push(uid.to_owned());
        Ok(())
    }
}

/// A node with the static pod `system/static`.
struct Node {
    runtime: Fake,
    api: Arc<Api>,
    ledger: Ledger,
    changes: mpsc::Sender<Change>,
    manifests: mpsc::Sender<Vec<Arc<Pod>>>,
    _folder: tempfile::TempDir,
}

/// Its container is named like it.
fn pod(namespace: &str, name: &str, uid: &str, annotations: Value) -> Arc<Pod> {
    let metadata = json!({ "namespace": namespace, "name": name, "uid": uid, "annotations": annotations });
    let spec = json!({ "containers": [{ "name": name, "image": "i" }] });
    Arc::new(from_value(json!({ "metadata": metadata, "spec": spec })).unwrap())
}

impl Node {
    async fn start() -> Self {
        let (folder, runtime, api) =
            (tempfile::tempdir().unwrap(), Fake::default(), Arc::new(Api::default()));
        let ((changes_in, changes), (manifests, static_sets)) = (mpsc::channel(8), mpsc::channel(8));
        let looks = mpsc::channel(1).1;
        let sources = Sources { changes, static_sets, looks, is_standalone: false, has_static_pods: true };
        let (dispatch, _) = Dispatch::new(worker_test::shared(folder.path(), &runtime, api.clone()), sources);
        let node =
            Self { runtime, api, ledger: dispatch.ledger(), changes: changes_in, manifests, _folder: folder };
        tokio::spawn(dispatch.run(CancellationToken::new()));
        node.read_manifests().await;
        node.send(Change::PodsSynced).await;
        node
    }

    async fn read_manifests(&self) {
        self.manifests
            .send(vec![pod("system", "static", "hash", json!({ CONFIG_SOURCE: "file" }))])
            .await
            .unwrap();
        settle().await;
    }

    async fn send(&self, change: Change) {
        self.changes.send(change).await.unwrap();
        settle().await;
    }

    fn count(&self, call: &str) -> usize {
        self.runtime.calls().iter().filter(|it| it.starts_with(call)).count()
    }
}

#[tokio::test(start_paused = true)]
async fn a_pod_from_the_api_is_neither_static_nor_critical() {
    let node = Node::start().await;
    node.send(Change::Pod(pod("tenant", "web", "u1", json!({ CONFIG_SOURCE: "file" })))).await;
    assert_eq!(Vec::from_iter(node.ledger.evictable("memory").into_keys()), ["u1"]);
    node.read_manifests().await;
    assert_eq!((node.count("start "), node.count("stop ")), (2, 0));
}

#[tokio::test(start_paused = true)]
async fn a_mirror_counts_only_under_the_name_of_its_static_pod() {
    let node = Node::start().await;
    node.send(Change::Pod(pod("tenant", "web", "u1", json!({})))).await;
    for (namespace, name, uid, of) in [
        ("system", "static", "real", "hash"),
        ("tenant", "static", "copy", "hash"),
        ("tenant", "x", "of-web", "u1"),
    ] {
        node.send(Change::Pod(pod(namespace, name, uid, json!({ CONFIG_MIRROR: of })))).await;
    }
    assert_eq!(*node.api.0.lock(), ["copy", "of-web"]);
}

#[tokio::test(start_paused = true)]
async fn a_running_pod_that_is_annotated_as_a_mirror_still_ends_with_its_object() {
    let node = Node::start().await;
    node.send(Change::Pod(pod("tenant", "web", "u1", json!({})))).await;
    let annotated = pod("tenant", "web", "u1", json!({ CONFIG_MIRROR: "hash" }));
    node.send(Change::Pod(annotated.clone())).await;
    node.send(Change::PodGone(annotated)).await;
    assert_eq!((node.count("start "), node.count("stop "), node.count("remove-sandbox")), (2, 1, 1));
}

#[tokio::test(start_paused = true)]
async fn a_start_time_in_the_status_does_not_allow_an_unsafe_sysctl() {
    let node = Node::start().await;
    let mut pod = json!(*pod("tenant", "web", "u1", json!({})));
    pod["spec"]["securityContext"] = json!({ "sysctls": [{ "name": "kernel.msgmax", "value": "1" }] });
    pod["status"] = json!({ "startTime": "2026-01-01T00:00:00Z" });
    node.send(Change::Pod(Arc::new(from_value(pod).unwrap()))).await;
    assert_eq!(node.count("sandbox "), 1);
}
