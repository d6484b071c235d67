//! Monitoring sees a pod: the usage pages with a bearer token, and the link for log collectors.

use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use balsa_lab::{Cluster, eventually};
use serde_json::Value;

use super::kubectl::{RUNNING, kubectl, until_gone};

const MANIFEST: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/e2e/manifests/usage.yaml");

pub fn monitoring_sees_pods(cluster: &mut Cluster) -> Result<()> {
    cluster.kubectl_ok(&["apply", "-f", MANIFEST])?;
    kubectl(cluster, "wait --for=condition=Ready pod/measured --timeout=90s")?;
    eventually("the summary has the pod", RUNNING, || summary(cluster))?;
    pages(cluster)?;
    ensure!(kubectl(cluster, "get --raw /api/v1/nodes/node-1/proxy/runningpods/")?.contains("measured"));
    let id = kubectl(cluster, "get pod/measured -o jsonpath={..containerID}")?.replace("containerd://", "");
    let link = PathBuf::from(format!("/var/log/containers/measured_default_main-{id}.log"));
    ensure!(std::fs::read_to_string(&link)?.ends_with(" hello\n"), "{link:?} is not the log");
    cluster.kubectl_ok(&["delete", "-f", MANIFEST, "--timeout=60s"])?;
    ensure!(!link.is_symlink(), "{link:?} is left");
    until_gone(cluster, "pv")
}

fn summary(cluster: &Cluster) -> Result<()> {
    let all: Value = kubectl(cluster, "get --raw /api/v1/nodes/node-1/proxy/stats/summary")?.parse()?;
    let pod = all["pods"].as_array().into_iter().flatten().find(|pod| pod["podRef"]["name"] == "measured");
    let pod = pod.with_context(|| format!("no pod in {all}"))?;
    for (path, least) in [
        ("/cpu/usageNanoCores", 1),
        ("/containers/0/memory/availableBytes", 1),
        ("/containers/0/logs/usedBytes", 1),
        ("/network/rxBytes", 0),
        ("/ephemeral-storage/usedBytes", 100_000),
    ] {
        ensure!(pod.pointer(path).and_then(Value::as_u64) >= Some(least), "{path} in {pod}");
    }
    Ok(())
}

fn pages(cluster: &Cluster) -> Result<()> {
    let token = kubectl(cluster, "exec measured -- cat /var/run/secrets/kubernetes.io/serviceaccount/token")?;
    let server = format!("https://{}:10250", cluster.host().address());
    let get = |path| {
        [
            "--kubeconfig=/dev/null",
            "--insecure-skip-tls-verify",
            "-s",
            &server,
            "--token",
            &token,
            "get",
            "--raw",
            path,
        ]
    };
    for (path, start, part) in [
        (
            "/metrics/cadvisor",
            "container_spec_memory_limit_bytes{container=\"main\"",
            "\"measured\"} 6.7108864e+07",
        ),
        ("/metrics/cadvisor", "container_network_receive_bytes_total{", "\"measured\",interface=\"eth0\""),
        ("/metrics/probes", "prober_probe_total{container=\"main\"", "result=\"successful\""),
        ("/metrics", "kubelet_volume_stats_capacity_bytes{", "persistentvolumeclaim=\"measured-data\""),
    ] {
        let page = cluster.kubectl_ok(&get(path))?;
        ensure!(
            page.lines().any(|line| line.starts_with(start) && line.contains(part)),
            "no {start} in:\n{page}"
        );
    }
    let refusal = cluster.kubectl_fails(&get("/stats/summary"))?;
    ensure!(refusal.contains("Forbidden"), "nodes/metrics does not cover the summary: {refusal}");
    Ok(())
}
