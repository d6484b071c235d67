//! Collects the state of API objects. Annotations, commands, environments and volumes may hold passwords, and are left out.

use std::time::Duration;

use anyhow::{Result, ensure};
use balsa_client::Client;
use balsa_machinery::json::{items, text};
use futures::future::{join_all, select_ok};
use serde_json::{Value, json};

use super::Entry;
use super::redact::only;
use crate::cluster::machines::State;
use crate::cluster::machines::leaves::ADMIN;
use crate::cluster::status::survey::{client_at, within};
use crate::host::layout::Layout;

/// At most 10,000 objects of each resource are collected.
const PAGES: usize = 20;
const PAGE_OBJECTS: &str = "500";

const COMMON_FIELDS: &str = "metadata/name metadata/namespace metadata/labels metadata/creationTimestamp \
    metadata/deletionTimestamp metadata/finalizers metadata/ownerReferences status";
/// The API's path, the resource, and its further fields.
const RESOURCES: &[(&str, &str, &str)] = &[
    ("api/v1", "nodes", "spec"),
    (
        "api/v1",
        "pods",
        "spec/nodeName spec/hostNetwork spec/nodeSelector spec/tolerations spec/runtimeClassName",
    ),
    ("api/v1", "events", "involvedObject type reason message count lastTimestamp eventTime source"),
    ("api/v1", "namespaces", ""),
    ("api/v1", "services", "spec"),
    ("api/v1", "persistentvolumeclaims", "spec"),
    ("apis/apps/v1", "deployments", "spec/replicas"),
    ("apis/apps/v1", "statefulsets", "spec/replicas"),
    ("apis/apps/v1", "daemonsets", ""),
    ("apis/discovery.k8s.io/v1", "endpointslices", "endpoints ports"),
    ("apis/networking.k8s.io/v1", "networkpolicies", "spec"),
    ("apis/coordination.k8s.io/v1", "leases", "spec"),
    ("apis/apiregistration.k8s.io/v1", "apiservices", "spec/service"),
];

pub async fn collect(layout: &Layout, patience: Duration) -> Vec<Entry> {
    let api = &match within(patience, connect(layout)).await {
        Ok(api) => api,
        Err(error) => return vec![("cluster/".to_owned(), Err(error))],
    };
    let lists = RESOURCES.iter().map(|&(path, resource, fields)| async move {
        let path: Vec<&str> = path.split('/').chain([resource]).collect();
        (format!("cluster/{resource}.json"), within(patience, list(api, &path, fields)).await)
    });
    join_all(lists).await
}

/// Returns a client of the first API server that responds.
async fn connect(layout: &Layout) -> Result<Client> {
    let state = State::load(layout)?;
    ensure!(
        state.identity.role.is_control_plane(),
        "only a control plane may list objects: take a bundle there too"
    );
    let tries = state.apiservers().into_iter().map(|url| {
        Box::pin(async move {
            let api = client_at(layout, ADMIN, &url)?;
            api.get_path(&["api", "v1", "namespaces", "kube-system"], &[("resourceVersion", "0")]).await?;
            anyhow::Ok(api)
        })
    });
    Ok(select_ok(tries).await?.0)
}

async fn list(api: &Client, path: &[&str], fields: &str) -> Result<String> {
    let (mut objects, mut next) = (Vec::new(), String::new());
    for _ in 0..PAGES {
        // Version 0 is served from the API server's cache, which needs no quorum.
        let version = if next.is_empty() { "0" } else { "" };
        let query = [("limit", PAGE_OBJECTS), ("resourceVersion", version), ("continue", next.as_str())];
        let page = api.get_path(path, &query).await?;
        objects.extend(items(&page, "/items").iter().map(|object| trimmed(object, fields)));
        next = text(&page, "/metadata/continue").to_owned();
        if next.is_empty() {
            break;
        }
    }
    Ok(format!("{:#}\n", json!({ "is_complete": next.is_empty(), "items": objects })))
}

fn trimmed(object: &Value, fields: &str) -> Value {
    let mut kept = only(object, &format!("{COMMON_FIELDS} {fields}"));
    drop_container_output(&mut kept);
    kept
}

/// Termination messages, and the events of probes and hooks, quote a container's command or output.
fn drop_container_output(value: &mut Value) {
    let reason = text(value, "/reason");
    let has_output = ["Unhealthy", "ProbeWarning"].contains(&reason)
        || reason.contains("Hook")
        || (value.get("exitCode").is_some() && reason != "StartError");
    match value {
        Value::Object(fields) if has_output => drop(fields.remove("message")),
        Value::Object(fields) => fields.values_mut().for_each(drop_container_output),
        Value::Array(values) => values.iter_mut().for_each(drop_container_output),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_output_of_containers_is_left_out() {
        let ended = json!({ "lastState": { "terminated": { "exitCode": 3, "message": "hunter2" } } });
        for object in [
            json!({ "status": { "containerStatuses": [ended] } }),
            json!({ "reason": "Unhealthy", "message": "hunter2", "count": 3 }),
        ] {
            let text = trimmed(&object, "reason message count").to_string();
            assert!(text.contains('3') && !text.contains("hunter2"), "{text}");
        }
    }
}
