//! A node for tests of devices: its folder, API server, runtime and plugin outlast the lives of its agent.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use balsa_base::poll::Poll;
use balsa_client::{Error, ObjectKey};
use balsa_wire::cri::ContainerConfig;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::api::resource::v1::{ResourceClaim, ResourceSlice};
use parking_lot::Mutex;
use serde_json::{from_value, json};
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;

use super::Devices;
use super::test_plugin::{DRIVER, TestPlugin};
use super::wire::v1::ContainerResources;
use super::wire::v1::pod_resources_lister_client::PodResourcesListerClient;
use super::wire::v1beta1::Empty;
use crate::api_link::ApiLink;
use crate::config::NodeConfig;
use crate::limits;
use crate::placement::Placement;
use crate::plugins::registry::Registry;
use crate::plugins::test_calls::Fault;
use crate::pod::facts::{self, Pods};
use crate::runtime::cri;
use crate::runtime::fake::Fake;

pub struct Rig {
    folder: tempfile::TempDir,
    pub api: Arc<Api>,
    pub runtime: Fake,
    pub plugin: Arc<TestPlugin>,
    pods: watch::Sender<Pods>,
    agent: Option<AbortOnDropHandle<()>>,
}

/// Every claim has the same device, belongs to pod `p`, and is reserved for `p` and `q`.
#[derive(Default)]
pub struct Api {
    /// Each has the name of its driver.
    pub slices: Mutex<Vec<&'static str>>,
}

impl Rig {
    pub fn new() -> Self {
        let (api, runtime, plugin, pods, agent) = Default::default();
        Self { folder: tempfile::tempdir().unwrap(), api, runtime, plugin, pods, agent }
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join("kubelet").join(name)
    }

    /// Ends the running agent and starts one that knows only the disk.
    pub async fn start(&mut self, placement: Placement) -> Arc<Devices> {
        if let Some(old) = self.agent.take() {
            old.abort();
            old.await.unwrap_err();
        }
        let is_served =
            |folder| std::os::unix::net::UnixStream::connect(self.path(folder).join("kubelet.sock")).is_ok();
        until(|| !is_served("device-plugins") && !is_served("pod-resources")).await;
        let config = NodeConfig::in_data_dir(self.folder.path());
        let opened =
            Devices::open(config.devices(), self.api.clone(), Arc::new(self.runtime.clone())).await.unwrap();
        let devices = Arc::new(Devices { placement, node_name: Some("here".into()), ..opened });
        let (running, pods) = (devices.clone(), self.pods.subscribe());
        let agent = tokio::spawn(async move {
            let registry = Registry { root_dir: &config.root_dir, handlers: running.handlers() };
            tokio::join!(registry.run(), running.clone().run(pods));
        });
        until(|| is_served("device-plugins") && is_served("pod-resources")).await;
        self.agent = Some(AbortOnDropHandle::new(agent));
        devices
    }

    /// Puts the plugin into the registry, and waits for the verdict.
    pub async fn plug(&self, version: &'static str) -> AbortOnDropHandle<()> {
        let server = self.plugin.serve(&self.path("plugins_registry").join(version), version);
        self.plugin.registered.notified().await;
        server
    }

    /// Lets the deadline pass if the plugin stalls.
    pub async fn with_fault<T>(&self, call: &'static str, fault: Fault, work: impl Future<Output = T>) -> T {
        *self.plugin.calls.fault.lock() = Some((call, fault));
        self.plugin.calls.impatiently(limits::DRA_CALL, work).await
    }

    pub fn lister(&self) -> PodResourcesListerClient<tonic::transport::Channel> {
        PodResourcesListerClient::new(cri::channel(self.path("pod-resources/kubelet.sock")))
    }

    /// The pod's first container in the pod resources API.
    pub async fn listed(&self, pod: &Pod) -> ContainerResources {
        self.pods.send_replace(Arc::new([(facts::key(pod), Arc::new(pod.clone()))].into()));
        self.lister().list(Empty {}).await.unwrap().into_inner().pods[0].containers.remove(0)
    }
}

pub async fn equipped(devices: &Devices, pod: &Pod) -> Result<Vec<ContainerConfig>, String> {
    let mut all = Vec::new();
    for container in facts::all_containers(pod) {
        let mut config = ContainerConfig::default();
        devices.equip(pod, container, &mut config).await?;
        all.push(config);
    }
    Ok(all)
}

pub fn cdi(config: &ContainerConfig) -> String {
    config.cdi_devices.iter().map(|device| device.name.as_str()).collect::<Vec<_>>().join(" ")
}

pub async fn until(holds: impl Fn() -> bool) {
    let poll = Poll { interval: Duration::from_millis(2), timeout: Duration::from_secs(60) };
    poll.until(async || holds().then_some(()).ok_or(())).await.expect("the condition never held");
}

#[async_trait::async_trait]
impl ApiLink for Api {
    async fn resource_claim(&self, key: &ObjectKey) -> Result<ResourceClaim, Error> {
        let claim = json!({
            "metadata": { "uid": format!("uid-{}", key.name), "ownerReferences": [{ "uid": "p", "controller": true }] },
            "status": {
                "reservedFor": [{ "uid": "p" }, { "uid": "q" }],
                "allocation": { "devices": { "results": [{ "driver": DRIVER, "pool": "here", "device": "a" }] } },
            },
        });
        Ok(from_value(claim).unwrap())
    }

    async fn resource_slices(&self, _: &str) -> Result<Vec<ResourceSlice>, Error> {
        let slice = |name: &&str| {
            from_value(json!({ "metadata": { "name": name }, "spec": { "driver": name } })).unwrap()
        };
        Ok(self.slices.lock().iter().map(slice).collect())
    }

    async fn delete_resource_slice(&self, name: &str) -> Result<(), Error> {
        self.slices.lock().retain(|other| *other != name);
        Ok(())
    }
}
