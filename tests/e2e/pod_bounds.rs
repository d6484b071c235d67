//! Pods that replace or enlarge the agent's files, or whose variables multiply, harm only themselves.

use anyhow::Result;
use balsa_chaos_tests::lab::Cluster;

use super::config::PATIENCE;

const MANIFEST: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/e2e/manifests/pod-bounds.yaml");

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
        let asked = ["get", "pod", pod, "-o", &format!("jsonpath={fields}")];
        cluster.kubectl_until(expected, PATIENCE, &asked, |shown| shown.starts_with(expected))?;
    }
    cluster.kubectl_ok(&["delete", "-f", MANIFEST]).map(drop)
}
