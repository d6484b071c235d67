//! Publishes two objects of a kubeadm cluster that network plugins read. An existing one is never changed.

use std::net::IpAddr;

use anyhow::Result;
use balsa_client::shared_codecs::from_value;
use balsa_client::{Client, Resource};
use k8s_openapi::api::core::v1::{ConfigMap, Endpoints};
use serde_json::{Value, json};

use super::NAMESPACE;
use crate::cluster::machines::ClusterSettings;

/// Holds only settings that cannot change. Calico finds the ranges with a regular expression, so they are not quoted.
pub async fn publish_config(api: &Client, cluster: &ClusterSettings) -> Result<()> {
    let text = format!(
        "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\n\
         networking:\n  dnsDomain: {}\n  podSubnet: {}\n  serviceSubnet: {}\n",
        json!(cluster.domain),
        cluster.pod_range,
        cluster.service_range
    );
    create::<ConfigMap>(api, "kubeadm-config", json!({ "data": { "ClusterConfiguration": text } })).await
}

/// Other proxies drop packets to a Service without endpoints. Each node answers on the Service's own address, so that
/// is the endpoint. Once CoreDNS gives the Service a selector, the endpoints controller takes the object over.
pub async fn publish_dns(api: &Client, address: IpAddr) -> Result<()> {
    let ports = [("dns", "UDP"), ("dns-tcp", "TCP")]
        .map(|(name, protocol)| json!({ "name": name, "protocol": protocol, "port": 53 }));
    let object = json!({ "subsets": [{ "addresses": [{ "ip": address }], "ports": ports }] });
    create::<Endpoints>(api, "kube-dns", object).await
}

async fn create<K: Resource>(api: &Client, name: &str, mut object: Value) -> Result<()> {
    match api.get::<K>(NAMESPACE, name).await {
        Err(error) if error.is_not_found() => {}
        found => return Ok(found.map(drop)?),
    }
    object["metadata"] = json!({ "name": name, "namespace": NAMESPACE });
    api.create(&from_value::<K>(object)?).await?;
    Ok(())
}
