//! Tells the control plane which drivers this node has (CSINode, node ids, topology labels) and which volumes it uses.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use k8s_openapi::api::core::v1::Node;
use k8s_openapi::api::storage::v1::{CSINode, CSINodeDriver, VolumeNodeResources};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use serde_json::json;
use tracing::warn;

use super::Strings;
use super::driver::Driver;
use super::record::Record;
use crate::limits;
use crate::volume::{Reason, Volumes};

const NODE_IDS: &str = "csi.volume.kubernetes.io/nodeid";

/// How to treat a driver that the CSINode lists and that is not registered. After a restart it may be about to register.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Absent {
    Keep,
    Remove,
}

/// Catches up after a crash, a failed write, a driver that left, or a Node that was made anew.
pub async fn run(volumes: &Volumes) {
    let mut reported = None;
    loop {
        tokio::time::sleep(limits::NODE_STATUS).await;
        let Some(node) = volumes.link.followed_node(&volumes.node.node_name).await else { continue };
        let entries: Vec<_> = volumes.drivers.by_name().values().map(|driver| entry(driver)).collect();
        let state = Some((node.metadata.uid.clone(), entries, node_ids(&node)));
        if state != reported {
            match drivers(volumes, Absent::Remove).await {
                Ok(()) => reported = state,
                Err(error) => warn!(%error, "the CSINode was not written; tried again"),
            }
        }
        if let Err(error) = in_use(volumes, Some(&node)).await {
            warn!(%error, "the volumes in use were not reported; tried again");
        }
    }
}

/// The controller does not detach a volume in `status.volumesInUse`. Nothing is written if `seen` is right already.
pub async fn in_use(volumes: &Volumes, seen: Option<&Node>) -> Result<(), Reason> {
    let held = volumes.locks.hold("/volumesInUse").await;
    let records = Record::all(volumes, &held).await?;
    let names: BTreeSet<String> =
        records.iter().filter(|it| it.needs_attachment).map(Record::unique_name).collect();
    if seen
        .is_some_and(|node| node.status.iter().flat_map(|it| it.volumes_in_use.iter().flatten()).eq(&names))
    {
        return Ok(());
    }
    let (link, node) = (volumes.link.clone(), volumes.node.node_name.clone());
    let patch = json!({ "status": { "volumesInUse": names } });
    held.to_the_end(async move { link.patch_node_status(&node, patch).await }).await?;
    Ok(())
}

pub async fn drivers(volumes: &Volumes, absent: Absent) -> Result<(), Reason> {
    let _held = volumes.locks.hold("/CSINode").await;
    let (link, name) = (&volumes.link, &volumes.node.node_name);
    let (node, registered) = (link.node(name).await?, volumes.drivers.by_name());
    let mut object = match link.csi_node(name).await {
        Err(error) if error.is_not_found() => CSINode::default(),
        found => found?,
    };
    let mut wanted: Vec<CSINodeDriver> = registered.values().map(|driver| entry(driver)).collect();
    let others = object
        .spec
        .drivers
        .iter()
        .filter(|old| absent == Absent::Keep && !registered.contains_key(&old.name));
    wanted.extend(others.cloned());
    wanted.sort_by(|a, b| a.name.cmp(&b.name));

    let labels = new_labels(&node, &registered)?;
    let ids: Strings = wanted.iter().map(|entry| (entry.name.clone(), entry.node_id.clone())).collect();
    let ids = (!ids.is_empty()).then(|| json!(ids).to_string());
    if !labels.is_empty() || ids != node_ids(&node) {
        link.patch_node(name, json!({ "metadata": { "labels": labels, "annotations": { NODE_IDS: ids } } }))
            .await?;
    }
    // Only the limit of an entry is mutable, so one that changes otherwise is removed first.
    let identity = |entry: &CSINodeDriver| CSINodeDriver { allocatable: None, ..entry.clone() };
    let unchanged = object
        .spec
        .drivers
        .iter()
        .filter(|old| wanted.iter().any(|new| identity(new) == identity(old)))
        .cloned()
        .collect();
    for entries in [unchanged, wanted] {
        let next = with_entries(object.clone(), &node, entries);
        if next != object {
            object = link.write_csi_node(&next).await?;
        }
    }
    Ok(())
}

fn node_ids(node: &Node) -> Option<String> {
    node.metadata.annotations.as_ref()?.get(NODE_IDS).cloned()
}

fn topology(driver: &Driver) -> impl Iterator<Item = (&String, &String)> {
    driver.info.accessible_topology.iter().flat_map(|topology| &topology.segments)
}

fn new_labels(node: &Node, drivers: &BTreeMap<String, Arc<Driver>>) -> Result<Strings, Reason> {
    let mut labels = Strings::new();
    for (key, value) in drivers.values().flat_map(|driver| topology(driver)) {
        match balsa_machinery::labels::get(node.metadata.labels.as_ref(), key) {
            None => drop(labels.insert(key.clone(), value.clone())),
            Some(old) if old == value => {}
            Some(old) => {
                return Err(Reason::Refused(format!(
                    "a driver reports {key}={value}, but the node has {old}: correct or remove the label"
                )));
            }
        }
    }
    Ok(labels)
}

fn entry(driver: &Driver) -> CSINodeDriver {
    let keys: Vec<String> = topology(driver).map(|(key, _)| key.clone()).collect();
    let most = driver.limit.lock().0;
    CSINodeDriver {
        name: driver.name.clone(),
        node_id: driver.info.node_id.clone(),
        topology_keys: (!keys.is_empty()).then_some(keys),
        allocatable: (most > 0)
            .then(|| VolumeNodeResources { count: Some(most.try_into().unwrap_or(i32::MAX)) }),
    }
}

fn with_entries(mut object: CSINode, node: &Node, entries: Vec<CSINodeDriver>) -> CSINode {
    object.metadata.name.clone_from(&node.metadata.name);
    object.metadata.owner_references = Some(vec![OwnerReference {
        api_version: "v1".to_owned(),
        kind: "Node".to_owned(),
        name: node.metadata.name.clone().unwrap_or_default(),
        uid: node.metadata.uid.clone().unwrap_or_default(),
        ..OwnerReference::default()
    }]);
    object.spec.drivers = entries;
    object
}
