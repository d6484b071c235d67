//! Collects the listed fields of API objects. Annotations, commands, environments and volumes may hold passwords, and are not listed.

use std::time::Duration;

use anyhow::{Result, ensure};
use balsa_client::Client;
use balsa_machinery::json::{items, text};
use futures::future::{join_all, select_ok};
use serde_json::{Value, json};

use super::Entry;
use super::fields::{Allowed, only};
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

/// Applies within the fields above. Messages are not listed.
const FIELDS: Allowed = Allowed {
    strings: "accessModes acquireTime address addressType addresses apiVersion appProtocol cidr clusterIP clusterIPs component \
        containerID creationTimestamp currentRevision deletionTimestamp effect eventTime except externalIPs externalName \
        externalTrafficPolicy fieldPath finalizers finishedAt holderIdentity host hostIP hostname image imageID \
        internalTrafficPolicy ip ipFamilies ipFamilyPolicy ipMode key kind lastHeartbeatTime lastProbeTime lastTimestamp \
        lastTransitionTime lastUpdateTime loadBalancerClass loadBalancerIP loadBalancerSourceRanges mountPath name names namespace \
        nodeName nominatedNodeName operator phase podCIDR podCIDRs podIP policyTypes port protocol providerID qosClass reason \
        renewTime runtimeClassName sessionAffinity startTime startedAt status storageClassName targetPort timeAdded \
        trafficDistribution type uid updateRevision value values volumeMode volumeName volumesInUse zone",
    maps: "allocatable allocatedResources capacity labels limits matchLabels nodeInfo nodeSelector requests selector",
};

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
    FIELDS.restrict(&mut kept);
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_in_any_free_text_of_any_resource_is_left_out() {
        let message =
            json!({ "reason": "StartError", "exitCode": 128, "message": "exec: hunter2: permission denied" });
        let container = json!({ "command": ["hunter2"], "env": [{ "name": "PW", "value": "hunter2" }] });
        let object = json!({
            "metadata": { "name": "web", "labels": { "app": "web" }, "annotations": { "name": "hunter2" } },
            "data": { "name": "hunter2" },
            "message": "hunter2",
            "spec": { "addedLater": "hunter2" },
            "status": {
                "message": "hunter2",
                "addedLater": { "list": ["hunter2"] },
                "conditions": [message],
                "containerStatuses": [{ "state": { "waiting": message }, "lastState": { "terminated": message } }],
            },
        });
        for (_, resource, fields) in RESOURCES {
            let mut object = object.clone();
            if ["pods", "deployments", "statefulsets", "daemonsets"].contains(resource) {
                object["spec"] = json!({ "containers": [container], "template": { "spec": { "containers": [container] } } });
            }
            let text = trimmed(&object, fields).to_string();
            assert!(!text.contains("hunter2"), "{resource}: {text}");
            for wanted in [r#""app":"web""#, "StartError", "128", "permission denied"] {
                assert!(text.contains(wanted), "{resource}: {text}");
            }
        }
    }
}
