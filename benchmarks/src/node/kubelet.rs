//! Fills one node with Balsa's agent, then with the kubelet. Both use the same containerd, network and control plane.

use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use balsa_lab::{Cluster, Process, usage};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};

use super::deployment;
use super::readings::Cpu;

/// The kubelet sets sysctls of the whole machine and writes to fixed paths. In its mount namespace, it changes copies.
const CONFINED: &str = r#"set -e
mount -t tmpfs tmpfs /var/lib
mount -t tmpfs tmpfs /var/log
for name in vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops kernel/keys/root_maxkeys kernel/keys/root_maxbytes; do
  cat "/proc/sys/$name" > "/var/lib/${name##*/}"
  mount --bind "/var/lib/${name##*/}" "/proc/sys/$name"
done
exec "$@""#;

pub fn compare(kubelet: &Path, pods: usize) -> Result<()> {
    let cluster = &mut Cluster::start(&[])?;
    let agent = cluster.pids()?[1];
    let ours = fill(cluster, agent, pods)?;
    let agent = Pid::from_raw(agent.cast_signed());
    kill(agent, Signal::SIGSTOP)?;
    let theirs = start(cluster, kubelet).and_then(|process| {
        fill(cluster, process.pid(), pods).inspect_err(|_| eprintln!("{}", process.log_tail(10)))
    });
    kill(agent, Signal::SIGCONT)?;
    let rows = [
        (&*format!("{pods} pods until Ready, s"), "≤ 0.6"),
        ("… CPU of the agent, s", ""),
        ("… CPU of the runtime, s", ""),
        ("… floor: CPU outside the agent and the control plane, for each core, s", ""),
    ];
    for ((name, aim), (ours, theirs)) in rows.into_iter().zip(ours.into_iter().zip(theirs?)) {
        println!("| {name} | {ours:.1}, with the kubelet {theirs:.1}: {:.2} | {aim} |", ours / theirs);
    }
    Ok(())
}

fn fill(cluster: &mut Cluster, agent: u32, pods: usize) -> Result<[f64; 4]> {
    let control_plane = cluster.pids()?[0];
    let read = || [agent, control_plane].map(usage::cpu_seconds);
    let (before, cpu_before) = (read(), Cpu::read(cluster)?);
    let seconds = deployment::apply(cluster, pods, &Value::Null)?.all_running;
    let (after, used) = (read(), Cpu::read(cluster)?.since(cpu_before));
    let [agent, control_plane] = [0, 1].map(|process| after[process] - before[process]);
    let floor = (used.machine - agent - control_plane) / std::thread::available_parallelism()?.get() as f64;
    let figures = [seconds, agent, used.runtime, floor];
    deployment::delete(cluster).map(|()| figures)
}

/// It makes no cgroups for pods, because it would remove those of any real node on this machine. That saves it some work.
fn start(cluster: &Cluster, kubelet: &Path) -> Result<Process> {
    let (dir, socket) =
        (cluster.scratch(), cluster.data_dir().join("node/runtime/containerd/containerd.sock"));
    let config = json!({
        "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
        "containerRuntimeEndpoint": format!("unix://{}", socket.display()), "podLogsDir": dir.join("kubelet-logs"),
        "enableServer": false, "healthzPort": 0, "failSwapOn": false, "failCgroupV1": false, "makeIPTablesUtilChains": false,
        "cgroupsPerQOS": false, "enforceNodeAllocatable": [], "oomScoreAdj": 0, "clusterDNS": ["10.96.0.10"],
        "imageGCHighThresholdPercent": 100, "evictionHard": { "memory.available": "100Mi" },
    });
    std::fs::write(dir.join("kubelet.json"), config.to_string())?;
    let mut command = cluster.host().command("unshare");
    command.args(["--mount", "sh", "-c", CONFINED, "sh"]).arg(kubelet).arg("--hostname-override=node-2");
    command
        .arg(format!("--node-ip={}", cluster.host().address()))
        .arg("--kubeconfig")
        .arg(cluster.kubeconfig());
    command.arg("--config").arg(dir.join("kubelet.json")).arg("--root-dir").arg(dir.join("kubelet"));
    let process = Process::start(&mut command, &dir.join("kubelet.log"))?;
    cluster.kubectl_ok(&["cordon", "node-1"])?;
    let state = [
        "get",
        "node",
        "node-2",
        "-o",
        "jsonpath={.spec.taints}{.status.conditions[?(@.type==\"Ready\")].status}",
    ];
    cluster
        .kubectl_until("the kubelet is ready", Duration::from_secs(60), &state, |text| text.trim() == "True")
        .inspect_err(|_| eprintln!("{}", process.log_tail(10)))?;
    Ok(process)
}
