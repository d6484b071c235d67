//! Frequent changes cost the same in a large cluster as in a small one. The measure is the rows that all controllers read.

use std::collections::BTreeMap;

use balsa_client::ObjectKey;
use balsa_controller_runtime::reconcile::world::reads::count_reads;
use balsa_controller_runtime::reconcile::world::settings::Settings;
use balsa_controller_testing::fake::Cluster;
use jiff::SignedDuration;
use serde_json::{Value, json};

use super::settle::{Queues, drain, pass};

const WORKLOADS: [(&str, &str); 3] =
    [("apps/v1", "Deployment"), ("apps/v1", "StatefulSet"), ("batch/v1", "Job")];

struct Bench {
    cluster: Cluster,
    queues: Queues,
}

#[test]
fn a_pod_status_a_heartbeat_and_a_lease_renewal_scan_nothing() {
    let [small, large] = [2, 7].map(|size| {
        let mut bench = Bench::new(size);
        let ready = json!({ "type": "Ready", "status": "True", "message": "still" });
        let running = json!({ "phase": "Running", "podIP": "10.0.0.1", "conditions": [ready] });
        let mut pods = bench.cluster.keys("Pod");
        pods.retain(|key| !key.name.starts_with("bare-") || key.name == "bare-0");
        assert_eq!(pods.len(), WORKLOADS.len() + 1);
        let mut costs = Vec::new();
        for pod in &pods {
            costs.push(bench.cost("Pod", pod, json!({ "spec": { "nodeName": "n0" }, "status": running })));
            costs.push(bench.cost("Pod", pod, json!({ "status": { "phase": "Succeeded" } })));
        }
        let (node, lease) = (ObjectKey::new("", "n0"), ObjectKey::new("kube-node-lease", "n0"));
        costs.push(bench.cost("Node", &node, json!({ "status": { "conditions": [ready] } })));
        costs.push(bench.cost("Lease", &lease, json!({ "spec": { "leaseDurationSeconds": 41 } })));
        costs
    });
    small.into_iter().zip(large).for_each(|(small, large)| assert_eq!(small, large));
}

#[test]
fn an_idle_hour_reads_no_pod_and_the_same_for_each_node() {
    let [small, large] = [2, 7].map(|size| {
        let mut bench = Bench::new(size);
        // The deadline of the Deployment passes first.
        bench.idle(15);
        let ((), reads) = count_reads(|| bench.idle(60));
        assert_eq!(reads.get("Pod"), None);
        reads.values().sum::<usize>().div_ceil(size)
    });
    assert!(0 < large && large <= small, "{small} rows per node became {large}");
}

#[test]
fn a_stateful_set_grows_beyond_one_burst() {
    let mut cluster = Cluster::default();
    let mut set = workload("apps/v1", "StatefulSet");
    let replicas = crate::limits::BURST_REPLICAS + 1;
    (set["spec"]["replicas"], set["spec"]["podManagementPolicy"]) = (json!(replicas), json!("Parallel"));
    cluster.put(set);
    let controllers = [crate::workloads::statefulset::CONTROLLER];
    drain(&mut cluster, &mut Queues::new(controllers.into()), &controllers);
    assert_eq!(cluster.keys("Pod").len(), replicas);
}

impl Bench {
    /// One namespace with small workloads, beside `size` nodes and `size` times three pods that have nothing to do with them.
    fn new(size: usize) -> Self {
        let cluster_cidrs = vec!["10.0.0.0/16".parse().unwrap()];
        let mut cluster = Cluster::new(Settings { cluster_cidrs, ..Settings::default() });
        for (version, kind) in WORKLOADS {
            let (name, labels) = (kind.to_lowercase(), json!({ "app": kind }));
            cluster.put(workload(version, kind));
            cluster.put(object(
                "v1",
                "Service",
                &name,
                json!({ "selector": labels, "ports": [{ "port": 80 }] }),
            ));
            let budget = json!({ "minAvailable": 1, "selector": { "matchLabels": labels } });
            cluster.put(object("policy/v1", "PodDisruptionBudget", &name, budget));
        }
        cluster.put(object("v1", "ResourceQuota", "all", json!({ "hard": { "pods": "1000" } })));
        for name in (0..size).map(|number| format!("n{number}")) {
            let status = json!({ "conditions": [{ "type": "Ready", "status": "True" }] });
            cluster.put(
                json!({ "apiVersion": "v1", "kind": "Node", "metadata": { "name": name }, "status": status }),
            );
            let meta = json!({ "name": name, "namespace": "kube-node-lease" });
            cluster.put(json!({ "apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": meta }));
        }
        for number in 0..size * 3 {
            let mut pod =
                object("v1", "Pod", &format!("bare-{number}"), json!({ "nodeName": "n0", "containers": [] }));
            pod["status"] = json!({ "phase": if number % 2 == 0 { "Running" } else { "Succeeded" } });
            cluster.put(pod);
        }
        let mut bench = Self { cluster, queues: Queues::new(crate::testing::all_controllers()) };
        bench.drain();
        bench
    }

    fn cost(&mut self, kind: &str, key: &ObjectKey, patch: Value) -> (String, BTreeMap<&'static str, usize>) {
        self.cluster.patch(kind, key, &patch);
        (format!("{kind} {key} {patch}"), count_reads(|| self.drain()).1)
    }

    fn idle(&mut self, minutes: usize) {
        for _ in 0..minutes * 2 {
            pass(&mut self.cluster, &mut self.queues, SignedDuration::from_secs(30));
            self.cluster.keys("Lease").iter().for_each(|key| self.cluster.patch("Lease", key, &json!({})));
            self.drain();
        }
    }

    fn drain(&mut self) {
        drain(&mut self.cluster, &mut self.queues, &crate::testing::all_controllers());
    }
}

fn workload(version: &str, kind: &str) -> Value {
    let template = json!({ "metadata": { "labels": { "app": kind } }, "spec": { "containers": [] } });
    let spec = json!({ "selector": { "matchLabels": { "app": kind } }, "template": template });
    object(version, kind, &kind.to_lowercase(), spec)
}

fn object(version: &str, kind: &str, name: &str, spec: Value) -> Value {
    json!({ "apiVersion": version, "kind": kind, "metadata": { "name": name, "namespace": "team" }, "spec": spec })
}
