//! The applications. Each has 15 pods, a Service, a ConfigMap and a Secret.
//!
//! Of twenty, one is a StatefulSet, one a Job, and the others are Deployments. Two use their ConfigMap and Secret.

use std::ops::Range;
use std::time::Duration;

use anyhow::Result;
use serde_json::{Value, json};

use crate::connection::{Access, Write};
use crate::objects;
use crate::requests::{await_answer_every, send_all};

pub const PODS_PER_NODE: usize = 30;
pub const REPLICAS: usize = 15;
/// So many applications start at once.
const WAVE: usize = 200;
pub const POLL_PAUSE: Duration = Duration::from_secs(1);
const KINDS: [(&str, &str, &str); 3] = [
    ("apps/v1", "Deployment", "availableReplicas"),
    ("apps/v1", "StatefulSet", "availableReplicas"),
    ("batch/v1", "Job", "ready"),
];

pub fn per_namespace(nodes: usize) -> usize {
    nodes * PODS_PER_NODE / REPLICAS / 5
}

pub fn is_deployment(number: usize) -> bool {
    number % 20 < 18
}

/// Creates these tenths of all applications in five namespaces, and waits until they are available. The first also has a DaemonSet.
pub async fn create(access: &Access, nodes: usize, tenths: Range<usize>) -> Result<()> {
    let size = per_namespace(nodes);
    if tenths.start == 0 {
        send_all(access, (0..5).map(|number| objects::namespace(&format!("team-{number}")))).await?;
        let spec =
            json!({ "selector": { "matchLabels": { "app": "agent" } }, "template": template("agent") });
        let agent = json!({ "apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": { "name": "agent" }, "spec": spec });
        send_all(access, [Write::create("/apis/apps/v1/namespaces/default/daemonsets", &agent)]).await?;
        await_answer_every(
            POLL_PAUSE,
            access,
            "/apis/apps/v1/namespaces/default/daemonsets/agent",
            |agent| agent["status"]["numberAvailable"] == nodes,
        )
        .await?;
    }
    for wave in Vec::from_iter(tenths.start * size / 2..tenths.end * size / 2).chunks(WAVE) {
        let (companions, workloads): (Vec<_>, Vec<_>) = wave
            .iter()
            .map(|number| application(&format!("team-{}", number / size), *number, wave[0]))
            .unzip();
        // A busy kube-apiserver creates only a few Services a second, and their requests time out.
        send_all(access, companions.into_iter().flatten()).await?;
        send_all(access, workloads).await?;
        for (version, kind, field) in KINDS {
            let path = format!("/apis/{version}/{}s?labelSelector=wave%3D{}", kind.to_lowercase(), wave[0]);
            await_answer_every(POLL_PAUSE, access, &path, |list| {
                items(list).all(|item| item["status"][field] == REPLICAS)
            })
            .await?;
        }
    }
    Ok(())
}

pub fn items(list: &Value) -> impl Iterator<Item = &Value> {
    balsa_base::json::items(&list["items"])
}

fn template(name: &str) -> Value {
    json!({ "metadata": { "labels": { "app": name, "tier": "web" } }, "spec": objects::pod_spec() })
}

/// Returns the objects that go with a workload, and the workload.
fn application(namespace: &str, number: usize, wave: usize) -> ([Write; 3], Write) {
    let (name, (version, kind, _)) = (format!("app-{number}"), KINDS[(number % 20).saturating_sub(17)]);
    let (mut template, selector) = (template(&name), json!({ "matchLabels": { "app": name } }));
    if number.is_multiple_of(10) {
        template["spec"]["containers"][0]["envFrom"] =
            json!([{ "configMapRef": { "name": name } }, { "secretRef": { "name": name } }]);
    }
    let spec = match kind {
        "Deployment" => json!({ "replicas": REPLICAS, "selector": selector, "template": template }),
        "StatefulSet" => {
            json!({ "replicas": REPLICAS, "selector": selector, "template": template, "serviceName": name, "podManagementPolicy": "Parallel" })
        }
        _ => {
            (template["spec"]["restartPolicy"], template["metadata"]["annotations"]) =
                ("Never".into(), json!({ "simulation.balsa.local/run-time": "24h" }));
            json!({ "parallelism": REPLICAS, "template": template })
        }
    };
    let create = |version: &str, kind: &str, field: &str, content: Value| {
        let object = json!({ "apiVersion": version, "kind": kind, "metadata": { "name": name, "labels": { "wave": wave.to_string() } }, field: content });
        Write::create(
            format!(
                "/{}/{version}/namespaces/{namespace}/{}s",
                if version == "v1" { "api" } else { "apis" },
                kind.to_lowercase()
            ),
            &object,
        )
    };
    let companions = [
        create("v1", "ConfigMap", "data", json!({ "SETTINGS": "name: value\n".repeat(170) })),
        create("v1", "Secret", "stringData", json!({ "KEY": "0123456789".repeat(100) })),
        create(
            "v1",
            "Service",
            "spec",
            json!({ "selector": { "app": name }, "ports": [{ "port": 80, "targetPort": "http" }] }),
        ),
    ];
    (companions, create(version, kind, "spec", spec))
}
