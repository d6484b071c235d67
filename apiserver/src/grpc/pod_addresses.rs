//! `podaddresses.networking.balsa.local`: a watch of all pods that shows only what NetworkPolicy needs.
//!
//! It is authorized under its own name, so that nodes learn labels and addresses but no spec of another node's pod.
//! The types below list every field that is shown.

use std::collections::BTreeMap;

use balsa_wire::resources::Target;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::cache::ApiObject;

pub fn is_meant(target: &Target) -> bool {
    (target.group.as_str(), target.version.as_str(), target.resource.as_str(), target.subresource.as_str())
        == ("networking.balsa.local", "v1", "podaddresses", "")
}

/// A pod that does not fit the types keeps its name alone, so that its old address is forgotten.
pub fn json(pod: &ApiObject) -> Bytes {
    let stored = pod.stored();
    let shown = serde_json::from_slice::<Shown>(&stored).and_then(|shown| serde_json::to_vec(&shown));
    let bare = |_| {
        serde_json::json!({ "metadata": { "namespace": pod.namespace, "name": pod.name } })
            .to_string()
            .into_bytes()
    };
    shown.unwrap_or_else(bare).into()
}

#[derive(Serialize, Deserialize)]
struct Shown {
    metadata: Metadata,
    spec: Spec,
    status: Option<Status>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Metadata {
    namespace: String,
    name: String,
    creation_timestamp: Option<String>,
    labels: Option<BTreeMap<String, String>>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Spec {
    node_name: Option<String>,
    host_network: Option<bool>,
    containers: Vec<Container>,
    init_containers: Option<Vec<Container>>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Container {
    restart_policy: Option<String>,
    ports: Option<Vec<Port>>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Port {
    name: Option<String>,
    protocol: Option<String>,
    container_port: i32,
}

#[derive(Serialize, Deserialize)]
struct Status {
    phase: Option<String>,
    #[serde(rename = "podIPs")]
    pod_ips: Option<Vec<BTreeMap<String, String>>>,
}
