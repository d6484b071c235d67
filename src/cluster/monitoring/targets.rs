//! `/balsa/v1/targets`: the metrics ports of all machines, in the format of Prometheus' HTTP service discovery.
//!
//! A machine that is down stays in the list until it is removed. Jobs have the names that stock dashboards expect.

use std::net::SocketAddr;

use serde_json::{Value, json};

use crate::cluster::machines::{ClusterSettings, Record};
use crate::cluster::settings::KUBELET_PORT;

/// kubeadm uses the same port.
pub const STORE_METRICS_PORT: u16 = 2381;

pub fn list(records: &[Record], cluster: &ClusterSettings) -> Vec<Value> {
    records.iter().flat_map(|record| of_machine(record, cluster)).collect()
}

fn of_machine(Record { identity, place, .. }: &Record, cluster: &ClusterSettings) -> Vec<Value> {
    let role = identity.role;
    let has_controllers = role.is_control_plane() && cluster.exposes_metrics;
    let targets = [
        (role.has_member() && cluster.exposes_metrics, "etcd", STORE_METRICS_PORT, "/metrics"),
        (role.is_control_plane(), "apiserver", place.secure_port, "/metrics"),
        (role.is_control_plane(), "balsa", place.secure_port, "/balsa/v1/metrics"),
        (has_controllers, "kube-controller-manager", 10257, "/metrics"),
        (has_controllers, "kube-scheduler", 10259, "/metrics"),
        (role.has_node(), "kubelet", KUBELET_PORT, "/metrics"),
        (role.has_node(), "kubelet-resource", KUBELET_PORT, "/metrics/resource"),
    ];
    let group = |(_, job, port, path)| {
        let labels = json!({ "job": job, "node": identity.name, "__metrics_path__": path });
        json!({ "targets": [SocketAddr::new(place.address, port)], "labels": labels })
    };
    targets.into_iter().filter(|(is_there, ..)| *is_there).map(group).collect()
}
