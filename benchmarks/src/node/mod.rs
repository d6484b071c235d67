//! Measures the cost of an idle node, of pod start-up and of probes.

mod deployment;
mod readings;

use std::thread::sleep;
use std::time::Duration;

use anyhow::Result;
use balsa_lab::{Cluster, usage};
use clap::Parser;
use serde_json::{Value, json};

use self::readings::{Cpu, Metrics};
use super::spread::Spread;

#[derive(Debug, Parser)]
#[command(bin_name = "bench node")]
pub struct Options {
    /// Use a tenth of the pods and of the time
    #[arg(long)]
    quick: bool,
}

pub fn run(options: &Options) -> Result<()> {
    let (many, full, seconds) = if options.quick { (3, 11, 3) } else { (30, 110, 30) };
    let window = Duration::from_secs(seconds);
    println!("machine: {}\n\n| one node | | aim |\n|---|---|---|", usage::describe());
    let cluster = &mut Cluster::start(&[])?;
    idle(cluster, window)?;
    one_pod(cluster)?;
    many_pods(cluster, many)?;
    probes(cluster, full, window)
}

fn idle(cluster: &mut Cluster, window: Duration) -> Result<()> {
    deployment::apply(cluster, 3, &Value::Null)?;
    // The allocator returns freed memory within 10 s.
    sleep(window);
    let used = busy(cluster, window)?;
    println!("| idle with 3 pods: {used} | ≤ 1 / ≤ 0.5 |");
    let (all, heap) = usage::together_mib(&cluster.pids()?);
    println!(
        "| … resident memory of balsa, MiB | {all:.0}, of which {:.0} are the program's file | ≤ 95 |",
        all - heap
    );
    deployment::delete(cluster)
}

fn one_pod(cluster: &Cluster) -> Result<()> {
    let [mut all, mut stored, mut runtime] = <[Spread; 3]>::default();
    for _ in 0..5 {
        let before = Metrics::read(cluster)?;
        let times = deployment::apply(cluster, 1, &Value::Null)?;
        let after = Metrics::read(cluster)?;
        let calls = ["run_podsandbox", "create_container", "start_container"].map(|call| {
            after.since(
                &before,
                &format!("kubelet_runtime_operations_duration_seconds_sum{{operation_type={call:?}"),
            )
        });
        all.add(times.all_running);
        stored.add(times.first_stored);
        runtime.add(calls.iter().sum());
        deployment::delete(cluster)?;
    }
    println!("| `kubectl apply` to Running, 1 pod, s | {all} | ≤ 0.3 |");
    println!("| … kubectl and the controllers, until the pod is stored | {stored} | |");
    println!("| … the runtime, which creates sandbox and container | {runtime} | |");
    Ok(())
}

fn many_pods(cluster: &mut Cluster, pods: usize) -> Result<()> {
    let [mut all, mut balsa, mut runtime] = <[Spread; 3]>::default();
    for _ in 0..3 {
        let before = Cpu::read(cluster)?;
        all.add(deployment::apply(cluster, pods, &Value::Null)?.all_running);
        let used = Cpu::read(cluster)?.since(before);
        balsa.add(used.balsa);
        runtime.add(used.runtime);
        deployment::delete(cluster)?;
    }
    println!("| `kubectl apply` to Running, {pods} pods, s | {all} | ≤ 2 |");
    println!("| … CPU seconds of balsa, with its control plane | {balsa} | |");
    println!("| … CPU seconds of containerd, shims, runc and CNI plugins, at least | {runtime} | |");
    Ok(())
}

fn probes(cluster: &mut Cluster, pods: usize, window: Duration) -> Result<()> {
    deployment::apply(
        cluster,
        pods,
        &json!({ "httpGet": { "port": 80, "path": "/hosts" }, "periodSeconds": 1 }),
    )?;
    cluster.kubectl_ok(&["rollout", "status", "deployment/bench", "--timeout=60s"])?;
    sleep(window / 6);
    let before = Metrics::read(cluster)?;
    println!("| {pods} pods with an HTTP probe a second: {} | ≤ 10 |", busy(cluster, window)?);
    let after = Metrics::read(cluster)?;
    let [count, sum, punctual] = ["count", "sum", "bucket{le=\"0.1\"}"]
        .map(|part| after.since(&before, &format!("kubelet_probe_lateness_seconds_{part}")));
    let (late, mean_ms) = (count - punctual, sum / count * 1e3);
    println!("| … probes more than 0.1 s late | {late} of {count}; the mean delay is {mean_ms:.1} ms | 0 |");
    println!("| … resident memory of balsa, MiB | {:.0} | |", usage::together_mib(&cluster.pids()?).0);
    Ok(())
}

/// The end of a row's name, and its figures.
fn busy(cluster: &mut Cluster, window: Duration) -> Result<String> {
    let before = Cpu::read(cluster)?;
    sleep(window);
    let used = Cpu::read(cluster)?.since(before);
    let [balsa, containerd] =
        [used.balsa, used.containerd].map(|seconds| 100.0 * seconds / window.as_secs_f64());
    Ok(format!("balsa / containerd, % of a core | {balsa:.1} / {containerd:.1}"))
}
