//! The controller's view of the cluster's machines and of its store.

use std::collections::HashMap;

use anyhow::Result;
use balsa_client::{Client, ListOptions};
use futures::future::BoxFuture;
use ipnet::IpNet;
use k8s_openapi::api::core::v1::Node;

use crate::fleet::{Fleet, Machine, Voter};

/// `balsa up` provides it, since it owns the machines' records and the store's certificates.
pub trait Site: Send + Sync {
    /// Sorted by name.
    fn machines(&self) -> BoxFuture<'_, Result<Vec<Machine>>>;
    fn voters(&self) -> BoxFuture<'_, Result<Vec<Voter>>>;
    fn move_leader(&self, leader_url: String, heir: u64) -> BoxFuture<'_, Result<()>>;
}

pub async fn survey(site: &dyn Site, client: &Client) -> Result<Fleet> {
    let (mut machines, voters) = tokio::try_join!(site.machines(), site.voters())?;
    let nodes = client.list::<Node>("", &ListOptions::default()).await?.items;
    let mut nodes: HashMap<_, _> =
        nodes.into_iter().map(|node| (node.metadata.name.clone().unwrap_or_default(), node)).collect();
    for machine in &mut machines {
        let Some(Node { metadata, spec, .. }) = nodes.remove(&machine.name) else { continue };
        machine.labels = metadata.labels.unwrap_or_default();
        machine.addresses.extend(
            spec.and_then(|spec| spec.pod_cidrs).iter().flatten().flat_map(|range| range.parse::<IpNet>()),
        );
    }
    Ok(Fleet { machines, voters })
}
