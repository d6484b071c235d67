//! A node with static pods over the fake runtime, for tests of the tasks that look at all pods.

use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use serde_json::{Value, json};
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

use crate::admission::Ledger;
use crate::api_link::Offline;
use crate::cgroup::Hierarchy;
use crate::config::NodeConfig;
use crate::pod::facts::{self, Pods};
use crate::runtime::fake::Fake;
use crate::worker::dispatch::{Dispatch, Sources};
use crate::worker::status_writer::status_writer;
use crate::worker::task::Shared;
use crate::{event, run};

pub struct TestNode {
    pub config: NodeConfig,
    pub runtime: Fake,
    pub shared: Arc<Shared>,
    pub ledger: Ledger,
    pub pods: watch::Receiver<Pods>,
    manifests: mpsc::Sender<Vec<Arc<Pod>>>,
    _folder: tempfile::TempDir,
}

/// Its container and its image are named after it.
pub fn pod(name: &str, mut spec: Value) -> Arc<Pod> {
    spec["containers"] = json!([{ "name": name, "image": format!("{name}:1") }]);
    let metadata = json!({ "name": name, "uid": name, "annotations": { facts::CONFIG_SOURCE: "file" } });
    Arc::new(serde_json::from_value(json!({ "metadata": metadata, "spec": spec })).unwrap())
}

impl TestNode {
    pub fn new() -> Self {
        let (folder, runtime, link) = (tempfile::tempdir().unwrap(), Fake::default(), Arc::new(Offline));
        let config = NodeConfig::in_data_dir(folder.path());
        let (events, statuses) = (event::recorder(link.clone(), "node").0, status_writer(link.clone()).0);
        let devices =
            crate::devices::Devices::new(config.paths(), link.clone(), Arc::new(runtime.clone())).into();
        let parts = run::Parts {
            runtime: Arc::new(runtime.clone()),
            link,
            events,
            statuses,
            devices,
            policies: Default::default(),
        };
        let shared = Arc::new(Shared {
            cgroups: Hierarchy::Absent,
            ..run::shared(&config, parts, watch::channel(None).1, "fake")
        });
        let (manifests, static_sets) = mpsc::channel(1);
        let (changes, looks) = (mpsc::channel(1).1, mpsc::channel(1).1);
        let (dispatch, pods) = Dispatch::new(
            shared.clone(),
            Sources { changes, static_sets, looks, is_standalone: true, has_static_pods: true },
        );
        let ledger = dispatch.ledger();
        tokio::spawn(dispatch.run(CancellationToken::new()));
        Self { config, runtime, shared, ledger, pods, manifests, _folder: folder }
    }

    /// Returns when the pod's container has started.
    pub async fn run(&self, name: &str, spec: Value) -> Arc<Pod> {
        let pod = pod(name, spec);
        let all = self.pods.borrow().values().chain([&pod]).cloned().collect();
        self.manifests.send(all).await.unwrap();
        while !self.runtime.calls().iter().any(|call| call.starts_with("start") && call.ends_with(name)) {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        pod
    }
}
