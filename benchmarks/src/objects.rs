//! The objects of the benchmark. They have the fields that a small web application and its kubelet give them.

use std::net::Ipv4Addr;

use k8s_openapi::jiff::Timestamp;
use serde_json::{Value, json};

use crate::connection::Write;

const IMAGE: &str = "registry.example/shop/web:1.4.2";
const STARTED: &str = "2026-01-01T00:00:00Z";
pub const REPLICAS: usize = 25;

pub fn namespace(name: &str) -> Write {
    Write::create(
        "/api/v1/namespaces",
        &json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": name } }),
    )
}

pub fn node(number: usize) -> Write {
    let name = format!("node-{number}");
    let room = json!({ "cpu": "32", "memory": "128Gi", "ephemeral-storage": "500Gi", "pods": "110" });
    let conditions = [("MemoryPressure", "False"), ("DiskPressure", "False"), ("PIDPressure", "False"), ("Ready", "True")]
        .map(|(type_, status)| json!({ "type": type_, "status": status, "lastHeartbeatTime": now(), "lastTransitionTime": STARTED }));
    let labels = json!({
        "kubernetes.io/hostname": name, "kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64",
        "topology.kubernetes.io/zone": format!("zone-{}", number % 3),
    });
    let images = json!([{ "names": [IMAGE], "sizeBytes": 200 << 20 }]);
    let node = json!({
        "apiVersion": "v1", "kind": "Node", "metadata": { "name": name, "labels": labels },
        "status": { "capacity": room, "allocatable": room, "conditions": conditions, "images": images },
    });
    Write::create("/api/v1/nodes", &node)
}

pub fn pod_spec() -> Value {
    json!({ "containers": [{
        "name": "web", "image": IMAGE,
        "ports": [{ "name": "http", "containerPort": 8080 }],
        "env": [{ "name": "LOG_LEVEL", "value": "info" }, { "name": "DATABASE", "value": "postgres://db.shop/orders" }],
        "resources": { "requests": { "cpu": "100m", "memory": "256Mi" }, "limits": { "memory": "256Mi" } },
        "readinessProbe": { "httpGet": { "path": "/ready", "port": "http" } },
    }] })
}

/// A Deployment with its Service and its disruption budget.
pub fn application(namespace: &str, number: usize) -> [Write; 3] {
    let name = format!("app-{number}");
    let labels = json!({ "app": name, "tier": "web" });
    let selector = json!({ "matchLabels": labels });
    let template = json!({ "metadata": { "labels": labels }, "spec": pod_spec() });
    let create = |root: &str, version: &str, kind: &str, spec: Value| {
        let object =
            json!({ "apiVersion": version, "kind": kind, "metadata": { "name": name }, "spec": spec });
        Write::create(format!("/{root}/{version}/namespaces/{namespace}/{}s", kind.to_lowercase()), &object)
    };
    let deployment = json!({ "replicas": REPLICAS, "selector": selector, "template": template });
    let service = json!({ "selector": labels, "ports": [{ "port": 80, "targetPort": "http" }] });
    let budget = json!({ "selector": selector, "maxUnavailable": 1 });
    [
        create("apis", "apps/v1", "Deployment", deployment),
        create("api", "v1", "Service", service),
        create("apis", "policy/v1", "PodDisruptionBudget", budget),
    ]
}

pub fn conditions(is_ready: bool) -> Value {
    let types = ["PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady", "PodScheduled"];
    let status = |type_: &str| if is_ready || !type_.ends_with("Ready") { "True" } else { "False" };
    json!(types.map(|type_| json!({ "type": type_, "status": status(type_), "lastTransitionTime": STARTED })))
}

/// The status of the pod that starts as the `number`th.
pub fn running(number: u32) -> Value {
    let address = Ipv4Addr::from_bits(Ipv4Addr::new(10, 128, 0, 1).to_bits() + number);
    let resources = &pod_spec()["containers"][0]["resources"];
    json!({
        "phase": "Running", "startTime": STARTED, "conditions": conditions(true),
        "hostIP": "192.0.2.1", "hostIPs": [{ "ip": "192.0.2.1" }], "podIP": address, "podIPs": [{ "ip": address }],
        "containerStatuses": [{
            "name": "web", "ready": true, "started": true, "restartCount": 0, "state": { "running": { "startedAt": STARTED } },
            "image": IMAGE, "imageID": format!("sha256:{:064x}", 1), "containerID": format!("containerd://{number:064x}"),
            "resources": resources, "allocatedResources": resources["requests"],
        }],
    })
}

pub fn status_patch(pod: &Value, status: &Value) -> Write {
    let [namespace, name] =
        ["namespace", "name"].map(|field| pod["metadata"][field].as_str().unwrap_or_default());
    Write::patch(format!("/api/v1/namespaces/{namespace}/pods/{name}/status"), &json!({ "status": status }))
}

/// The time with the microseconds that leases need.
pub fn now() -> String {
    format!("{:.6}", Timestamp::now())
}
