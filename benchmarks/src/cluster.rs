//! Measures a one-node cluster: time to Ready, memory, and `kubectl apply` to Running.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use balsa_lab::usage::together_mib;
use balsa_lab::{Cluster, eventually};
use serde_json::{Value, json};

use crate::spread::Spread;

const STARTS: usize = 5;
const ONE_POD_ROUNDS: usize = 5;
const PATIENCE: Duration = Duration::from_secs(180);
/// Long enough for start-up work to settle.
const IDLE: Duration = Duration::from_secs(10);

pub fn run() -> Result<()> {
    println!("\ncluster, one node, balsa up with its own containerd");
    let mut cluster = Cluster::prepare(&[])?;
    let first = timed(|| cluster.resume())?;
    row("balsa up to node Ready, first start, s", &format!("{first:.2}"));
    let mut again = Spread::default();
    for _ in 0..STARTS {
        cluster.process().stop()?;
        again.add(timed(|| cluster.resume())?);
    }
    row("balsa up to node Ready, later starts, s", &again.to_string());

    std::thread::sleep(IDLE);
    let pids = cluster.pids()?;
    row("resident memory of balsa, idle, MiB", &format!("{:.0}", together_mib(&pids).0));

    let mut one = Spread::default();
    for round in 0..ONE_POD_ROUNDS {
        one.add(apply_to_running(&cluster, &format!("one-{round}"), 1)?);
    }
    row("kubectl apply to Running, 1 pod, s", &one.to_string());
    row("kubectl apply to Running, 30 pods, s", &format!("{:.2}", apply_to_running(&cluster, "thirty", 30)?));

    create(&cluster, "hundred", 100)?;
    wait_running(&cluster, "hundred", 100)?;
    std::thread::sleep(IDLE);
    row("resident memory of balsa, 100 pods, MiB", &format!("{:.0}", together_mib(&pids).0));
    Ok(())
}

fn row(name: &str, figure: &str) {
    println!("{name:<44} {figure}");
}

fn timed(work: impl FnOnce() -> Result<()>) -> Result<f64> {
    let started = Instant::now();
    work()?;
    Ok(started.elapsed().as_secs_f64())
}

/// Seconds from the start of `kubectl apply` until all pods run; the pods are deleted afterwards.
fn apply_to_running(cluster: &Cluster, name: &str, replicas: usize) -> Result<f64> {
    let took = timed(|| {
        create(cluster, name, replicas)?;
        wait_running(cluster, name, replicas)
    })?;
    cluster.kubectl_ok(&["delete", "deployment", name, "--cascade=foreground"])?;
    Ok(took)
}

fn create(cluster: &Cluster, name: &str, replicas: usize) -> Result<()> {
    let pod = json!({
        "terminationGracePeriodSeconds": 0,
        "containers": [{"name": "main", "image": "balsa.local/busybox:latest", "imagePullPolicy": "IfNotPresent",
                        "command": ["sleep", "100000"]}],
    });
    let template = json!({ "metadata": { "labels": { "bench": name } }, "spec": pod });
    cluster.kubectl_ok(&["apply", "-f", &write_manifest(cluster, name, replicas, &template)?]).map(drop)
}

/// Writes a Deployment of the pod template to a file, and returns its path.
pub(crate) fn write_manifest(
    cluster: &Cluster,
    name: &str,
    replicas: usize,
    template: &Value,
) -> Result<String> {
    let selector = json!({ "matchLabels": template["metadata"]["labels"] });
    let manifest = json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": name },
        "spec": { "replicas": replicas, "selector": selector, "template": template },
    });
    let path = cluster.scratch().join(format!("{name}.json"));
    std::fs::write(&path, manifest.to_string()).context("write the manifest")?;
    Ok(path.display().to_string())
}

fn wait_running(cluster: &Cluster, name: &str, replicas: usize) -> Result<()> {
    let selector = format!("bench={name}");
    let template = "jsonpath={range .items[*]}{.status.phase}{\"\\n\"}{end}";
    eventually(&format!("{replicas} pods run"), PATIENCE, || {
        let phases = cluster.kubectl_ok(&["get", "pods", "-l", &selector, "-o", template])?;
        let running = phases.lines().filter(|phase| *phase == "Running").count();
        if running == replicas { Ok(()) } else { bail!("{running} run") }
    })
}
