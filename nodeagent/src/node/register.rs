//! The Node object: created once, or brought up to date, and its status.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{
    ContainerImage, DaemonEndpoint, Node, NodeCondition, NodeDaemonEndpoints, NodeSpec, NodeStatus,
    NodeSystemInfo, Taint,
};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio::time::{Instant, MissedTickBehavior};
use tokio_util::sync::CancellationToken;
use tracing::{debug, info, warn};

use super::cloud::CloudFlags;
use super::ready::Readiness;
use super::{conditions, info as facts};
use crate::api_link::ApiLink;
use crate::event::{Level, Recorder};
use crate::host::capacity::{Capacity, Reserved};
use crate::host::pressure::Pressure;
use crate::host::thresholds::Thresholds;
use crate::limits;
use crate::pod::paths::Paths;
use crate::runtime::Runtime;

/// What the node says of itself.
pub struct Registration {
    pub link: Arc<dyn ApiLink>,
    pub runtime: Arc<dyn Runtime>,
    pub events: Recorder,
    pub devices: Arc<crate::devices::Devices>,
    pub readiness: watch::Receiver<Readiness>,
    pub pressure: watch::Receiver<Option<Pressure>>,
    pub name: String,
    pub hostname: String,
    pub addresses: Vec<IpAddr>,
    pub port: u16,
    pub labels: BTreeMap<String, String>,
    pub taints: Vec<Taint>,
    pub cloud: CloudFlags,
    pub max_pods: u32,
    pub reserved: Reserved,
    pub paths: Paths,
    pub system: NodeSystemInfo,
    pub thresholds: Thresholds,
}

impl Registration {
    /// Registers, then keeps the status current. `ready` is told once the API server shows this node as Ready.
    pub async fn run(mut self, ready: watch::Sender<bool>, shutdown: CancellationToken) {
        let Some(mut node) = self.register(&shutdown).await else { return };
        self.events.node(&node, Level::Normal, "Starting", "Starting kubelet.");
        let mut tick = tokio::time::interval(limits::NODE_STATUS);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut next_report: Option<Instant> = None;
        loop {
            tokio::select! {
                _ = tick.tick() => {}
                Ok(()) = self.readiness.changed() => {}
                Ok(()) = self.pressure.changed() => {}
                () = self.devices.inventory.changed() => {}
                () = shutdown.cancelled() => return,
            }
            // What the server holds is what counts: a control plane that lost sight of this node has written over it.
            if let Some(held) = self.link.followed_node(&self.name).await {
                node = Node::clone(&held);
            }
            let mut status = self.status(node.status.as_ref()).await;
            self.devices.inventory.report(&mut status, node.status.as_ref()).await;
            let is_due = next_report.is_none_or(|at| at <= Instant::now());
            if !is_due && !differs(&status, node.status.as_ref()) {
                continue;
            }
            let status = super::features::added(status, self.runtime.as_ref()).await;
            match self.link.patch_node_status(&self.name, status_patch(&status, node.status.as_ref())).await {
                Ok(written) => {
                    self.tell_changes(next_report.map(|_| &node), &written);
                    ready.send_replace(is_ready(&written));
                    node = written;
                    next_report = Some(Instant::now() + super::heartbeat::status_pause());
                }
                Err(error) if error.is_not_found() => {
                    warn!("the node object is gone; registering again");
                    let Some(again) = self.register(&shutdown).await else { return };
                    (node, next_report) = (again, None);
                    tick.reset_after(limits::REGISTER_RETRY);
                }
                Err(error) => warn!(%error, "node status not written; tried again"),
            }
        }
    }

    /// An event for each condition that has changed, as stock sends them. `old`: what was last told.
    fn tell_changes(&self, old: Option<&Node>, new: &Node) {
        for condition in conditions_of(new) {
            let is_true = condition.status == "True";
            let is_pressure = condition.type_ != "Ready";
            let is_old = match old {
                Some(old) => conditions_of(old)
                    .any(|before| before.type_ == condition.type_ && before.status == condition.status),
                // A node starts without being ready.
                None => !is_pressure && !is_true,
            };
            let Some(reason) = event_reason(&condition.type_, is_true).filter(|_| !is_old) else { continue };
            info!(node = %self.name, reason, "the node's condition has changed");
            self.events.node(
                new,
                Level::Normal,
                reason,
                format!("Node {} status is now: {reason}", self.name),
            );
            if is_pressure && is_true {
                warn!(
                    condition = condition.type_,
                    root_dir = %self.paths.root_dir.display(),
                    "this machine is short of disk space, memory or process ids, so pods are evicted; free some, or lower \
                     --eviction-hard"
                );
            }
        }
    }

    async fn register(&self, shutdown: &CancellationToken) -> Option<Node> {
        let mut is_told = false;
        loop {
            match self.try_register().await {
                Ok(node) => {
                    info!(node = %self.name, "node registered");
                    return Some(node);
                }
                Err(error) if !is_told => {
                    warn!(%error, "node not registered; tried again");
                    is_told = true;
                }
                Err(error) => debug!(%error, "node not registered"),
            }
            shutdown.run_until_cancelled(tokio::time::sleep(limits::REGISTER_RETRY)).await?;
        }
    }

    async fn try_register(&self) -> Result<Node, balsa_client::Error> {
        let mut wanted = self.node().await;
        self.cloud.prepare(&mut wanted, &self.addresses);
        match self.link.create_node(&wanted).await {
            Err(error) if error.is_already_exists() => {
                let annotations = self.cloud.annotations(&self.addresses);
                let metadata = json!({ "labels": wanted.metadata.labels, "annotations": annotations });
                self.link.patch_node(&self.name, json!({ "metadata": metadata })).await
            }
            other => other,
        }
    }

    async fn node(&self) -> Node {
        let arch = self.system.architecture.clone();
        let mut labels = self.labels.clone();
        labels.insert("kubernetes.io/hostname".to_owned(), self.hostname.clone());
        for prefix in ["kubernetes.io", "beta.kubernetes.io"] {
            labels.insert(format!("{prefix}/os"), "linux".to_owned());
            labels.insert(format!("{prefix}/arch"), arch.clone());
        }
        let attach = ("volumes.kubernetes.io/controller-managed-attach-detach".to_owned(), "true".to_owned());
        Node {
            metadata: ObjectMeta {
                name: Some(self.name.clone()),
                labels: Some(labels),
                annotations: Some(BTreeMap::from([attach])),
                ..ObjectMeta::default()
            },
            spec: Some(NodeSpec {
                taints: (!self.taints.is_empty()).then(|| self.taints.clone()),
                ..NodeSpec::default()
            }),
            status: Some(self.status(None).await),
        }
    }

    async fn status(&self, previous: Option<&NodeStatus>) -> NodeStatus {
        let capacity = Capacity::read(&self.paths.root_dir, self.max_pods);
        let now = Timestamp::from_second(Timestamp::now().as_second()).unwrap_or_default();
        let old = previous.and_then(|status| status.conditions.as_deref()).unwrap_or_default();
        let readiness = self.readiness.borrow().clone();
        let conditions = match *self.pressure.borrow() {
            Some(pressure) => conditions::under(pressure, &readiness, old, now),
            None => conditions::compute(&readiness, (&self.paths.root_dir, &self.thresholds), old, now),
        };
        // With an external provider, the agent's own addresses serve only until the Node has some.
        let has_addresses = previous.is_some_and(|status| status.addresses.iter().flatten().next().is_some());
        let owns_addresses = !self.cloud.is_external() || !has_addresses;
        let mut allocatable = capacity.allocatable_above(self.reserved, &self.thresholds).to_list();
        allocatable.extend(previous.map(extended_resources).unwrap_or_default());
        NodeStatus {
            addresses: owns_addresses.then(|| facts::addresses(&self.addresses, &self.hostname)),
            capacity: Some(capacity.to_list()),
            allocatable: Some(allocatable),
            conditions: Some(conditions),
            daemon_endpoints: Some(NodeDaemonEndpoints {
                kubelet_endpoint: Some(DaemonEndpoint { port: i32::from(self.port) }),
            }),
            images: Some(self.images().await),
            node_info: Some(self.system.clone()),
            ..NodeStatus::default()
        }
    }

    async fn images(&self) -> Vec<ContainerImage> {
        let mut images = self.runtime.list_images().await.unwrap_or_default();
        images.sort_by_key(|image| std::cmp::Reverse(image.size));
        images.truncate(limits::NODE_STATUS_IMAGES);
        let image = |image: balsa_wire::cri::Image| ContainerImage {
            names: Some(image.repo_digests.into_iter().chain(image.repo_tags).collect()),
            size_bytes: i64::try_from(image.size).ok(),
        };
        images.into_iter().map(image).collect()
    }
}

fn conditions_of(node: &Node) -> impl Iterator<Item = &NodeCondition> {
    node.status.iter().flat_map(|status| status.conditions.iter().flatten())
}

fn event_reason(condition: &str, is_true: bool) -> Option<&'static str> {
    Some(match (condition, is_true) {
        ("Ready", true) => "NodeReady",
        ("Ready", false) => "NodeNotReady",
        ("MemoryPressure", true) => "NodeHasInsufficientMemory",
        ("MemoryPressure", false) => "NodeHasSufficientMemory",
        ("DiskPressure", true) => "NodeHasDiskPressure",
        ("DiskPressure", false) => "NodeHasNoDiskPressure",
        ("PIDPressure", true) => "NodeHasInsufficientPID",
        ("PIDPressure", false) => "NodeHasSufficientPID",
        (_, _) => return None,
    })
}

fn is_ready(node: &Node) -> bool {
    conditions_of(node).any(|condition| condition.type_ == "Ready" && condition.status == "True")
}

/// Resources with a domain in their name, which others add to the capacity. All of such a resource is allocatable.
fn extended_resources(status: &NodeStatus) -> BTreeMap<String, Quantity> {
    status.capacity.clone().into_iter().flatten().filter(|(name, _)| name.contains('/')).collect()
}

/// Extended resources that have left the capacity and are still allocatable.
fn withdrawn_resources(status: &NodeStatus) -> impl Iterator<Item = &String> {
    let extended = extended_resources(status);
    let names = status.allocatable.iter().flat_map(BTreeMap::keys);
    names.filter(move |name| name.contains('/') && !extended.contains_key(*name))
}

fn status_patch(new: &NodeStatus, old: Option<&NodeStatus>) -> Value {
    let mut status = json!(new);
    for name in old.into_iter().flat_map(withdrawn_resources) {
        status["allocatable"][name] = Value::Null;
    }
    json!({ "status": status })
}

fn is_part_of(part: &Option<BTreeMap<String, Quantity>>, whole: &Option<BTreeMap<String, Quantity>>) -> bool {
    part.iter()
        .flatten()
        .all(|(name, amount)| whole.as_ref().and_then(|whole| whole.get(name)) == Some(amount))
}

/// Heartbeat times alone are no change.
fn differs(new: &NodeStatus, old: Option<&NodeStatus>) -> bool {
    let Some(old) = old else { return true };
    let essence = |status: &NodeStatus| {
        let mut status = status.clone();
        status.conditions.iter_mut().flatten().for_each(|condition| condition.last_heartbeat_time = None);
        status
    };
    let (new, old) = (essence(new), essence(old));
    let told = |condition| old.conditions.as_ref().is_some_and(|conditions| conditions.contains(condition));
    !new.conditions.iter().flatten().all(told)
        || (new.addresses.is_some() && new.addresses != old.addresses)
        || !is_part_of(&new.capacity, &old.capacity)
        || !is_part_of(&new.allocatable, &old.allocatable)
        || withdrawn_resources(&old).next().is_some()
        || (&new.images, &new.node_info) != (&old.images, &old.node_info)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_of_others_cause_no_write_until_an_extended_resource_is_withdrawn() {
        let status = |value| serde_json::from_value::<NodeStatus>(value).unwrap();
        let (own, all) = (json!({ "cpu": "2" }), json!({ "cpu": "2", "example.com/card": "1" }));
        let addresses = json!([{ "type": "ExternalIP", "address": "192.0.2.1" }]);
        let held = status(json!({ "capacity": all, "allocatable": all, "addresses": addresses }));
        let with_card = status(json!({ "capacity": own, "allocatable": all }));
        assert!(!differs(&with_card, Some(&held)));
        let without = status(json!({ "capacity": own, "allocatable": own }));
        assert!(differs(&without, Some(&with_card)));
        let patch = status_patch(&without, Some(&with_card));
        assert_eq!(patch["status"]["allocatable"], json!({ "cpu": "2", "example.com/card": null }));
    }
}
