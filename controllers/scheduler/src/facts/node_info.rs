//! One node and its load. The fields that every decision reads are copied here, so that they lie close together.

use std::sync::Arc;

use balsa_machinery::labels::Labels;
use balsa_machinery::node_affinity::Candidate;
use k8s_openapi::api::core::v1::Taint;
use serde_json::Value;

use super::NodeFacts;
use super::footprint::{Footprint, HostPort};
use crate::resources::{PODS, Resources};

/// A small number that indexes vectors. It is given anew after a node and its pods are gone.
pub type NodeId = usize;

#[derive(Clone, Debug, Default)]
pub struct NodeInfo {
    pub id: NodeId,
    pub name: String,
    /// Missing while pods are still bound to a node that is gone.
    pub node: Option<Arc<NodeFacts>>,
    pub is_cordoned: bool,
    pub taints: Vec<Taint>,
    pub allocatable: Resources,
    pub pods_max: usize,
    pub requested: Resources,
    /// The sum of [`Footprint::compared`].
    pub compared: Resources,
    pub host_ports: Vec<HostPort>,
    /// Ordered by priority, lowest first.
    pub pods: Vec<Arc<Footprint>>,
}

impl NodeInfo {
    pub fn candidate(&self) -> Candidate<'_> {
        Candidate { name: &self.name, labels: self.labels() }
    }

    pub fn labels(&self) -> Option<&Labels> {
        self.node.as_ref()?.labels.as_ref()
    }

    /// See [`NodeFacts::whole`].
    pub fn whole(&self) -> &Value {
        self.node.as_ref().map_or(&Value::Null, |node| &node.whole)
    }

    pub fn label(&self, name: &str) -> Option<&str> {
        self.labels()?.get(name).map(String::as_str)
    }

    /// The pods that a pod of this priority may preempt.
    pub fn pods_below(&self, priority: i32) -> &[Arc<Footprint>] {
        &self.pods[..self.pods.iter().take_while(|pod| pod.priority < priority).count()]
    }

    pub fn add(&mut self, pod: Arc<Footprint>) {
        self.requested.add(&pod.requests);
        self.compared.add(&pod.compared);
        self.host_ports.extend_from_slice(&pod.host_ports);
        self.pods.insert(self.pods.partition_point(|other| other.priority <= pod.priority), pod);
    }

    /// Takes the same `Arc` that [`NodeInfo::add`] got.
    pub fn remove(&mut self, pod: &Arc<Footprint>) {
        self.pods.retain(|other| !Arc::ptr_eq(other, pod));
        self.requested.subtract(&pod.requests);
        self.compared.subtract(&pod.compared);
        for port in &pod.host_ports {
            if let Some(at) = self.host_ports.iter().position(|taken| taken == port) {
                self.host_ports.swap_remove(at);
            }
        }
    }

    pub fn describe(&mut self, node: Arc<NodeFacts>) {
        self.allocatable = node.allocatable.clone();
        self.pods_max = self.allocatable.get(PODS) as usize;
        self.is_cordoned = node.is_cordoned;
        self.taints = node.taints.clone();
        self.node = Some(node);
    }
}
