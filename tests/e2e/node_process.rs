//! The node agent of a control plane hangs and dies alone: the API goes on, and a new agent finds the containers.

use std::path::Path;

use anyhow::{Result, ensure};
use balsa_lab::{Cluster, eventually};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::hello::{EXAMPLE, apply_hello, first_pod};
use super::kubectl::{RUNNING, kubectl};

pub fn the_agent_fails_alone(cluster: &mut Cluster) -> Result<()> {
    apply_hello(cluster)?;
    let pod = first_pod(cluster)?;
    let start_time = ["exec", &pod, "--", "cut", "-d", " ", "-f22", "/proc/1/stat"];
    let started = cluster.kubectl_ok(&start_time)?;

    let [_, agent] = cluster.pids()?;
    signal(agent, Signal::SIGSTOP)?;
    let written = kubectl(cluster, "create configmap beside-a-hung-agent");
    signal(agent, Signal::SIGKILL)?;
    written?;
    kubectl(cluster, "delete configmap beside-a-hung-agent")?;
    cluster.kubectl_until("a new agent reaches the same container", RUNNING, &start_time, |now| {
        now == started
    })?;
    ensure!(cluster.process().log().contains("the node agent has stopped"), "the log does not tell of it");

    // Even a hung agent does not outlive `balsa up`.
    let [_, agent] = cluster.pids()?;
    signal(agent, Signal::SIGSTOP)?;
    cluster.process().kill_nine()?;
    eventually("the agent dies with its parent", RUNNING, || {
        ensure!(!Path::new(&format!("/proc/{agent}/exe")).exists(), "it still runs");
        Ok(())
    })?;
    cluster.resume()?;
    cluster.kubectl_ok(&["delete", "-f", EXAMPLE]).map(drop)
}

pub fn signal(pid: u32, signal: Signal) -> Result<()> {
    Ok(kill(Pid::from_raw(pid.try_into()?), signal)?)
}
