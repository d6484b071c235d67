//! The steps of a user with `workloads.yaml`, and the results that each mix must give.

use std::time::Duration;

use anyhow::{Result, ensure};
use balsa_lab::cluster::kube_cluster::KubeCluster;
use balsa_lab::eventually;

const PATIENCE: Duration = Duration::from_secs(120);

type Step = fn(&KubeCluster) -> Result<()>;

/// Each step begins where the one before it ended.
pub const STEPS: [(&str, Step); 6] = [
    ("apply", |cluster| cluster.apply(include_str!("workloads.yaml"))),
    ("Deployment", deployment),
    ("StatefulSet with claims", stateful_set),
    ("indexed Job", job),
    ("drain", drain),
    ("removal", removal),
];

fn deployment(cluster: &KubeCluster) -> Result<()> {
    await_field(cluster, "deployment web", ".status.availableReplicas", "4")?;
    kubectl(cluster, "set env deployment/web VERSION=2")?;
    await_field(cluster, "pods -l app=web", ".items[*].spec.containers[0].env[0].value", "2 2 2 2")?;
    await_field(cluster, "endpointslices", ".items[*].endpoints[*].conditions.ready", "true true true true")?;
    await_field(cluster, "service web", ".status.loadBalancer.ingress[*].ipMode", "VIP")?;
    await_output(cluster, "exec deployment/web -- wget -qO- http://web/version", "2")
}

fn stateful_set(cluster: &KubeCluster) -> Result<()> {
    await_field(cluster, "statefulset db", ".status.readyReplicas", "2")?;
    await_field(cluster, "pvc", ".items[*].spec.volumeName", "on-w1 on-w2")?;
    await_field(cluster, "pods -l app=db", ".items[*].spec.nodeName", "w1 w2")?;
    for pod in ["db-0", "db-1"] {
        kubectl(cluster, &format!("exec {pod} -- touch /data/by-{pod}"))?;
    }
    Ok(())
}

fn job(cluster: &KubeCluster) -> Result<()> {
    await_field(cluster, "job count", ".status.conditions[?(@.type=='Complete')].status", "True")?;
    await_field(cluster, "job count", ".status.completedIndexes", "0-4")?;
    await_field(cluster, "job count", ".status.succeeded", "5")?;
    await_output(cluster, "logs -l job-name=count", "0 1 2 3 4")
}

/// The Deployment moves under its budget. The pod whose volume is on the drained node waits for it, and finds its data again.
fn drain(cluster: &KubeCluster) -> Result<()> {
    kubectl(cluster, &format!("drain w1 --timeout={}s", PATIENCE.as_secs()))?;
    await_field(cluster, "pods -l app=web", ".items[*].spec.nodeName", "w2 w2 w2 w2")?;
    await_field(cluster, "pdb web", ".status.currentHealthy", "4")?;
    let reasons = ".items[*].status.conditions[?(@.type=='PodScheduled')].reason";
    await_field(cluster, "pods -l app=db", reasons, "Unschedulable")?;
    kubectl(cluster, "uncordon w1")?;
    for pod in ["db-0", "db-1"] {
        await_output(cluster, &format!("exec {pod} -- ls /data"), &format!("by-{pod}"))?;
    }
    Ok(())
}

fn removal(cluster: &KubeCluster) -> Result<()> {
    kubectl(cluster, "delete deployment web")?;
    await_output(cluster, "get replicasets,pods -l app=web -o name", "")?;
    kubectl(cluster, "delete namespace mix --wait=false")?;
    await_output(cluster, "get namespace mix --ignore-not-found -o name", "")?;
    await_field(cluster, "pv", ".items[*].status.phase", "Released Released")
}

/// The state of the workloads, for the report of a failure.
pub fn overview(cluster: &KubeCluster) -> String {
    let commands = ["get all,pvc,pdb -o wide", "get events --field-selector type=Warning"];
    commands.map(|command| kubectl(cluster, command).unwrap_or_else(|error| error.to_string())).join("\n")
}

fn await_field(cluster: &KubeCluster, objects: &str, path: &str, words: &str) -> Result<()> {
    await_output(cluster, &format!("get {objects} -o jsonpath={{{path}}}"), words)
}

/// Waits until the command prints these words, which are sorted, in any order.
fn await_output(cluster: &KubeCluster, command: &str, words: &str) -> Result<()> {
    eventually(&format!("`kubectl {command}` prints {words:?}"), PATIENCE, || {
        let output = kubectl(cluster, command)?;
        let mut printed: Vec<_> = output.split_whitespace().collect();
        printed.sort_unstable();
        ensure!(printed.join(" ") == words, "it prints {output:?}");
        Ok(())
    })
}

fn kubectl(cluster: &KubeCluster, command: &str) -> Result<String> {
    cluster.kubectl_ok(&["--namespace=mix"].into_iter().chain(command.split(' ')).collect::<Vec<_>>())
}
