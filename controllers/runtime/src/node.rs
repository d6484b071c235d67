//! Reads the readiness, addresses and taints of a node.

use k8s_openapi::api::core::v1::{Node, NodeAddress, Taint};

use crate::object::annotation;

const PROVIDED_IPS: &str = "alpha.kubernetes.io/provided-node-ip";

pub fn is_ready(node: &Node) -> bool {
    let mut conditions = node.status.iter().flat_map(|status| status.conditions.iter().flatten());
    conditions.any(|condition| condition.type_ == "Ready" && condition.status == "True")
}

/// An operator has declared that the machine is switched off (KEP-2268).
pub fn is_out_of_service(node: &Node) -> bool {
    has_taint(node, "node.kubernetes.io/out-of-service")
}

/// The node agent's `--node-ip`.
pub fn provided_ips(node: &Node) -> Vec<String> {
    let list = annotation(&node.metadata, PROVIDED_IPS).unwrap_or_default();
    list.split(',').filter(|ip| ip.parse::<std::net::IpAddr>().is_ok()).map(str::to_owned).collect()
}

pub fn addresses(node: &Node) -> &[NodeAddress] {
    node.status.as_ref().and_then(|status| status.addresses.as_deref()).unwrap_or_default()
}

pub fn taints(node: &Node) -> &[Taint] {
    node.spec.as_ref().and_then(|spec| spec.taints.as_deref()).unwrap_or_default()
}

pub fn has_taint(node: &Node, key: &str) -> bool {
    taints(node).iter().any(|taint| taint.key == key)
}
