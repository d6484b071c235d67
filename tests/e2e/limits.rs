//! A node with its own `cgroupRoot` and a small disk: its limits reach the kernel, and it recovers from a disk without a free byte.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use balsa_lab::{Cluster, eventually};
use balsa_nodeagent::cgroup::Hierarchy;
use balsa_nodeagent::node::capacity::Capacity;
use serde_json::json;

use super::config::{SmallDisk, move_node_to};
use super::kubectl::{PATIENCE, kubectl, sh, shows_start};
use super::resources::{MEMORY_LIMIT, resize};

const MANIFEST: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/e2e/manifests/limits.yaml");
const END: &str =
    "{.status.reason} {.status.conditions[?(@.type=='DisruptionTarget')].status} {.status.message}";

pub fn hold_and_a_full_disk_passes() -> Result<()> {
    let folder = tempfile::tempdir_in("/tmp")?;
    let (file, root) = (folder.path().join("config.json"), format!("balsa-e2e-{}", std::process::id()));
    let config = json!({
        "kind": "KubeletConfiguration", "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "cgroupRoot": root, "podPidsLimit": 77, "kubeReserved": { "memory": "64Mi" },
        "evictionHard": { "nodefs.available": "10Mi" }, "evictionPressureTransitionPeriod": "1s",
    });
    std::fs::write(&file, config.to_string())?;
    let disk = SmallDisk(folder.path().join("disk"));
    let mut cluster = Cluster::prepare(&["--config", &file.to_string_lossy()])?;
    move_node_to(&cluster, &disk.0)?;
    cluster.resume()?;
    eventually("the pods are accepted", PATIENCE, || {
        cluster.kubectl_ok(&["apply", "--validate=false", "-f", MANIFEST])
    })?;
    let outcome = limits_hold(&cluster, &root).and_then(|()| a_full_disk_passes(&mut cluster));
    outcome.with_context(|| cluster.process().log_tail(40))?;
    drop(cluster);
    ensure!(!group("cpu", &root).exists(), "balsa down has left the cgroup {root}");
    Ok(())
}

fn limits_hold(cluster: &Cluster, root: &str) -> Result<()> {
    shows_start(cluster, "pod/whole", "{.status.phase}", "Running")?;
    let pod =
        format!("{root}/kubepods/burstable/pod{}", shows_start(cluster, "pod/whole", "{.metadata.uid}", "")?);
    let (weight, [least, half], memory) = match Hierarchy::detect() {
        Hierarchy::V1 => ("cpu.shares", [2, 512], "memory.limit_in_bytes"),
        Hierarchy::V2 | Hierarchy::Absent => ("cpu.weight", [1, 20], "memory.max"),
    };
    kernel_has(
        &format!("{root}/kubepods"),
        memory,
        Capacity::read(Path::new("/"), 0).memory_bytes - (64 << 20),
    )?;
    kernel_has(&format!("{root}/kubepods/besteffort"), weight, least)?;
    kernel_has(&format!("{root}/kubepods/burstable"), weight, half)?;
    kernel_has(&pod, "pids.max", 77)?;
    for (cpu, mebibytes) in [("1", 40), ("600m", 80), ("2", 30)] {
        resize(
            cluster,
            "whole",
            "/spec/resources/limits",
            json!({ "cpu": cpu, "memory": format!("{mebibytes}Mi") }),
        )?;
        shows_start(cluster, "pod/whole", "{.status.resources.limits.memory}", &format!("{mebibytes}Mi"))?;
        kernel_has(&pod, memory, mebibytes << 20)?;
        let inherited = sh(cluster, "whole", MEMORY_LIMIT)?;
        ensure!(inherited.trim().parse() == Ok(mebibytes << 20), "the container has {inherited}");
    }
    let evicted = "Evicted  Usage of EmptyDir volume \"v\" exceeds the limit \"1Mi\"";
    shows_start(cluster, "pod/bounded", END, evicted).map(drop)
}

fn a_full_disk_passes(cluster: &mut Cluster) -> Result<()> {
    let kept = cluster.data_dir().join("node/kept-logs/default_gone_1");
    std::fs::create_dir_all(&kept)?;
    eventually("the filler runs", PATIENCE, || kubectl(cluster, "exec filler -- touch /v/go"))?;
    shows_start(cluster, "pod/filler", END, "Evicted True The node was low on resource: ephemeral-storage")?;
    ensure!(!kept.exists(), "the kept logs have outlived disk pressure");
    super::history::run(
        cluster,
        "says 'by system:node:node-1 .node-agent.*Evicted: The node was low' balsa why pod/filler",
    )?;
    shows_start(cluster, "node/node-1", "{.status.conditions[?(@.type=='DiskPressure')].status}", "False")?;
    let state = "{.status.phase} {.status.containerStatuses[0].restartCount}";
    shows_start(cluster, "pod/whole", state, "Running 0")?;
    let claim = shows_start(cluster, "pv", "{.items[0].spec.local.path}", "/")?;
    ensure!(std::fs::read_to_string(format!("{claim}/file"))? == "kept\n", "the claim has lost its data");
    ensure!(cluster.process().log().lines().count() < 200, "a loop runs hot");
    Ok(())
}

fn group(controller: &str, path: &str) -> PathBuf {
    let controller = if Hierarchy::detect() == Hierarchy::V1 { controller } else { "" };
    Path::new("/sys/fs/cgroup").join(controller).join(path)
}

fn kernel_has(path: &str, name: &str, wanted: i64) -> Result<()> {
    let file = group(name.split('.').next().unwrap_or(name), path).join(name);
    eventually(&format!("{} is {wanted}", file.display()), PATIENCE, || {
        let found = std::fs::read_to_string(&file)?;
        ensure!(found.trim().parse() == Ok(wanted), "it is {found}");
        Ok(())
    })
}
