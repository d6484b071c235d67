//! The Node object of a simulated node.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use anyhow::{Result, ensure};
use balsa_client::shared_codecs::from_value;
use balsa_client::{Client, ObjectRef, Patch};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Node, NodeCondition, NodeSystemInfo, Taint};
use serde_json::{Value, json};

use super::LABEL;
use super::profile::Place;
use crate::node::{conditions, info};
use crate::runtime::archive::architecture;

/// It has no InternalIP, so real nodes add no route to it.
pub fn node(Place { name, pool, zone, .. }: &Place, endpoint: SocketAddr, is_tainted: bool) -> Value {
    let usual = [
        ("kubernetes.io/hostname", name.as_str()),
        ("kubernetes.io/os", "linux"),
        ("kubernetes.io/arch", architecture()),
        ("node.kubernetes.io/exclude-from-external-load-balancers", "true"),
    ];
    let mut labels = BTreeMap::from(usual);
    labels.extend(zone.map(|zone| ("topology.kubernetes.io/zone", zone.as_str())));
    labels.extend(
        pool.labels.iter().map(|(name, value)| (name.as_str(), value.as_str())).chain([(LABEL, "true")]),
    );
    let own = is_tainted.then(|| Taint {
        key: LABEL.to_owned(),
        effect: "NoSchedule".to_owned(),
        ..Taint::default()
    });
    let system = NodeSystemInfo {
        architecture: labels["kubernetes.io/arch"].to_owned(),
        operating_system: labels["kubernetes.io/os"].to_owned(),
        kubelet_version: info::KUBELET_VERSION.to_owned(),
        container_runtime_version: concat!("simulated://", env!("CARGO_PKG_VERSION")).to_owned(),
        ..NodeSystemInfo::default()
    };
    json!({
        "metadata": { "name": name, "labels": labels },
        "spec": { "taints": Vec::from_iter(pool.taints.iter().chain(&own)) },
        "status": {
            "capacity": pool.capacity(), "allocatable": pool.capacity(), "conditions": healthy(&[]), "nodeInfo": system,
            "addresses": [{ "type": "ExternalIP", "address": endpoint.ip() }], "daemonEndpoints": { "kubeletEndpoint": { "Port": endpoint.port() } },
        },
    })
}

/// The administrator does it, since a node may not give itself every label. A Node of an earlier simulation keeps its labels and taints.
pub async fn register(admin: &Client, wanted: &Value) -> Result<Node> {
    let name = wanted["metadata"]["name"].as_str().unwrap_or_default();
    let found: Node = match admin.create(&from_value::<Node>(wanted.clone())?).await {
        Err(error) if error.is_already_exists() => admin.get("", name).await?,
        created => return Ok(created?),
    };
    ensure!(
        found.metadata.labels.is_some_and(|labels| labels.contains_key(LABEL)),
        "a node that is not simulated has this name: give the pool another `name` in the profile"
    );
    let patch = json!({ "metadata": { "uid": found.metadata.uid }, "status": wanted["status"] });
    Ok(admin.patch(&ObjectRef::new("", name).subresource("status"), &Patch::Merge(patch)).await?)
}

pub fn healthy(previous: &[NodeCondition]) -> Vec<NodeCondition> {
    conditions::under(Default::default(), &Default::default(), previous, Timestamp::now())
}
