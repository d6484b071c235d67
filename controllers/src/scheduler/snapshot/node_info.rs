//! One node and its load. What every decision reads is copied out of the Node, so that it lies close together.

use std::sync::Arc;

use k8s_openapi::api::core::v1::{Node, Taint};

use super::pod_facts::{HostPort, PodFacts};
use crate::object::name_of;
use crate::scheduler::resources::{PODS, Resources};
use crate::selector::Labels;

/// A small number that indexes vectors. It is given anew after a node and its pods are gone.
pub type NodeId = usize;

#[derive(Clone, Debug, Default)]
pub struct NodeInfo {
    pub id: NodeId,
    pub name: String,
    /// Missing while pods are still bound to a node that is gone.
    pub node: Option<Arc<Node>>,
    pub is_cordoned: bool,
    pub taints: Vec<Taint>,
    pub allocatable: Resources,
    pub pods_max: usize,
    pub requested: Resources,
    /// The sum of [`PodFacts::compared`].
    pub compared: Resources,
    pub host_ports: Vec<HostPort>,
    /// Ordered by priority, lowest first.
    pub pods: Vec<Arc<PodFacts>>,
}

impl NodeInfo {
    /// The node with nothing on it, outside of any snapshot.
    pub fn of(node: Arc<Node>) -> Self {
        let mut info = Self { name: name_of(&node.metadata).to_owned(), ..Self::default() };
        info.describe(node);
        info
    }

    pub fn labels(&self) -> Option<&Labels> {
        self.node.as_ref()?.metadata.labels.as_ref()
    }

    pub fn label(&self, name: &str) -> Option<&str> {
        self.labels()?.get(name).map(String::as_str)
    }

    /// The pods that a pod of this priority may preempt.
    pub fn pods_below(&self, priority: i32) -> &[Arc<PodFacts>] {
        &self.pods[..self.pods.iter().take_while(|pod| pod.priority < priority).count()]
    }

    pub fn add(&mut self, pod: Arc<PodFacts>) {
        self.requested.add(&pod.requests);
        self.compared.add(&pod.compared);
        self.host_ports.extend_from_slice(&pod.host_ports);
        self.pods.insert(self.pods.partition_point(|other| other.priority <= pod.priority), pod);
    }

    /// Takes the same `Arc` that [`NodeInfo::add`] got.
    pub fn remove(&mut self, pod: &Arc<PodFacts>) {
        self.pods.retain(|other| !Arc::ptr_eq(other, pod));
        self.requested.subtract(&pod.requests);
        self.compared.subtract(&pod.compared);
        for port in &pod.host_ports {
            if let Some(at) = self.host_ports.iter().position(|taken| taken == port) {
                self.host_ports.swap_remove(at);
            }
        }
    }

    pub(super) fn describe(&mut self, node: Arc<Node>) {
        let offered =
            node.status.as_ref().and_then(|status| status.allocatable.as_ref().or(status.capacity.as_ref()));
        self.allocatable = Resources::parse(offered);
        self.pods_max = self.allocatable.get(PODS) as usize;
        self.is_cordoned = node.spec.as_ref().and_then(|spec| spec.unschedulable) == Some(true);
        self.taints = node.spec.as_ref().and_then(|spec| spec.taints.clone()).unwrap_or_default();
        self.node = Some(node);
    }
}
