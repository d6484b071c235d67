//! Pods that replace or enlarge the agent's files, whose variables multiply, or whose numbers are huge, harm only themselves.

use anyhow::{Result, ensure};
use balsa_lab::Cluster;

use super::kubectl::{PATIENCE, kubectl, shows_start};

const MANIFEST: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/e2e/manifests/pod-bounds.yaml");
const LARGEST: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/e2e/manifests/largest-numbers.yaml");

pub fn pods_harm_only_themselves(cluster: &mut Cluster) -> Result<()> {
    cluster.kubectl_ok(&["apply", "-f", MANIFEST])?;
    for (pod, fields, expected) in [
        (
            "fifo",
            "{.status.phase} {.status.initContainerStatuses[0].state.terminated.message}",
            "Succeeded made",
        ),
        (
            "doubling",
            "{.status.containerStatuses[0].state.waiting.message}",
            "the environment and the command",
        ),
        ("hosts", "{.status.reason} {.status.message}", "Evicted Pod ephemeral local storage usage"),
    ] {
        shows_start(cluster, &format!("pod {pod}"), fields, expected)?;
    }
    cluster.kubectl_ok(&["delete", "-f", MANIFEST]).map(drop)
}

pub fn the_largest_numbers_overflow_nothing(cluster: &mut Cluster) -> Result<()> {
    cluster.kubectl_ok(&["create", "-f", LARGEST])?;
    for (objects, field, expected) in [
        ("pod/waits", "{.status.phase}", "Running"),
        ("pod/restarts", "{.status.containerStatuses[0].lastState}", "terminated"),
        ("pod/requests", "{.status.conditions[0].reason}", "Unschedulable"),
        ("pod/bound", "{.status.phase}", "Failed"),
        ("replicasets", "{.items[*].status.conditions[*].reason}", "FailedCreate"),
    ] {
        let asked = ["-n", "largest", "get", objects, "-o", &format!("jsonpath={field}")];
        cluster.kubectl_until(expected, PATIENCE, &asked, |shown| shown.contains(expected))?;
    }
    kubectl(cluster, "delete namespace largest --wait=false")?;
    let asked = ["get", "namespace", "largest", "--ignore-not-found"];
    cluster.kubectl_until("the end of the namespace", PATIENCE, &asked, |shown| shown.trim().is_empty())?;
    let log = cluster.process().log();
    let panics: Vec<_> = log.lines().filter(|line| line.contains("panicked at")).collect();
    ensure!(panics.is_empty(), "{panics:#?}");
    Ok(())
}
