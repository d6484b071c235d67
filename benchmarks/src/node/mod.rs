//! Measures the cost of an idle node, of pod start-up and of probes.

mod deployment;
mod floor;
mod kubelet;
mod readings;

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::Result;
use balsa_lab::{Cluster, usage};
use clap::Parser;
use serde_json::{Value, json};

use self::floor::Messages;
use self::readings::{Cpu, Metrics};
use super::spread::Spread;

#[derive(Debug, Parser)]
#[command(bin_name = "bench node")]
pub struct Options {
    /// Use a tenth of the pods and of the time
    #[arg(long)]
    quick: bool,
    /// Measure only this part
    #[arg(long)]
    only: Option<Part>,
    /// The kubelet to compare with [default: built with Go]
    #[arg(long, value_name = "PATH")]
    stock: Option<std::path::PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, clap::ValueEnum)]
enum Part {
    /// An idle machine, the start of pods, and probes
    Pods,
    /// A full node's start beside the kubelet
    Kubelet,
    /// Memory after 20 minutes of rollouts
    Rollouts,
}

pub fn run(options: &Options) -> Result<()> {
    let (many, full, seconds) = if options.quick { (3, 11, 3) } else { (30, 110, 30) };
    let window = Duration::from_secs(seconds);
    println!("machine: {}\n\n| one node | | aim |\n|---|---|---|", usage::describe());
    let is_wanted = |part| options.only.is_none_or(|only| only == part);
    if is_wanted(Part::Pods) {
        let cluster = &mut Cluster::start(&[])?;
        idle(cluster, window)?;
        one_pod(cluster)?;
        many_pods(cluster, many)?;
        probes(cluster, full, window)?;
    }
    if is_wanted(Part::Kubelet) {
        kubelet::compare(&crate::servers::given_or_built(&options.stock, "kubelet")?, full)?;
    }
    if is_wanted(Part::Rollouts) {
        rollouts(&mut Cluster::start(&[])?, 40 * window)?;
    }
    Ok(())
}

/// Replaces ten pods every ten seconds.
fn rollouts(cluster: &mut Cluster, length: Duration) -> Result<()> {
    const EVERY: Duration = Duration::from_secs(10);
    deployment::apply(cluster, 10, &Value::Null)?;
    let (began, mut count) = (Instant::now(), 0);
    while began.elapsed() < length {
        cluster.kubectl_ok(&["rollout", "restart", "deployment/bench"])?;
        sleep(EVERY);
        cluster.kubectl_ok(&["rollout", "status", "deployment/bench", "--timeout=120s"])?;
        count += 1;
    }
    cluster.kubectl_ok(&["scale", "deployment/bench", "--replicas=1"])?;
    sleep(Duration::from_secs(90));
    let (all, heap) = usage::together_mib(&cluster.pids()?);
    println!(
        "| memory with one pod, 90 s after {count} rollouts of ten pods, MiB | {all:.0}, of which {:.0} are the program's file | ≤ 124 |",
        all - heap
    );
    Ok(())
}

fn idle(cluster: &mut Cluster, window: Duration) -> Result<()> {
    deployment::apply(cluster, 3, &Value::Null)?;
    // The allocator returns freed memory within 10 s.
    sleep(window);
    let used = busy(cluster, window)?;
    println!("| idle with 3 pods: {used} | ≤ 0.7 / ≤ 0.5 |");
    let (all, heap) = usage::together_mib(&cluster.pids()?);
    println!(
        "| … resident memory of balsa, MiB | {all:.0}, of which {:.0} are the program's file | ≤ 76 |",
        all - heap
    );
    deployment::delete(cluster)
}

fn one_pod(cluster: &Cluster) -> Result<()> {
    let [mut all, mut stored, mut runtime] = <[Spread; 3]>::default();
    for _ in 0..5 {
        let before = Metrics::of_agent(cluster)?;
        let times = deployment::apply(cluster, 1, &Value::Null)?;
        let after = Metrics::of_agent(cluster)?;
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
    println!("| `kubectl apply` to Ready, 1 pod, s | {all} | ≤ 0.3 |");
    println!("| … kubectl and the controllers, until the pod is stored | {stored} | |");
    println!("| … the runtime, which creates sandbox and container | {runtime} | |");
    Ok(())
}

fn many_pods(cluster: &mut Cluster, pods: usize) -> Result<()> {
    let [mut all, mut balsa, mut runtime, mut floor, mut writes, mut others] = <[Spread; 6]>::default();
    for _ in 0..3 {
        let sent_before = Messages::read(cluster)?;
        let before = Cpu::read(cluster)?;
        all.add(deployment::apply(cluster, pods, &Value::Null)?.all_running);
        let used = Cpu::read(cluster)?.since(before);
        balsa.add(used.balsa * 1e3 / pods as f64);
        runtime.add(used.runtime * 1e3 / pods as f64);
        let sent = Messages::read(cluster)?.since(sent_before);
        let pod_bytes =
            cluster.kubectl_ok(&["get", "--raw", "/api/v1/namespaces/default/pods"])?.len() / pods;
        deployment::delete(cluster)?;
        floor.add(sent.floor_seconds(pod_bytes)? * 1e3 / pods as f64);
        writes.add(sent.writes as f64 / pods as f64);
        others.add(sent.others as f64 / pods as f64);
    }
    println!("| `kubectl apply` to Ready, {pods} pods, s | {all} | ≤ 2 |");
    println!("| … CPU of balsa for each, with its control plane, ms | {balsa} | ≤ 15 |");
    println!("| … the same of containerd, shims, runc and CNI plugins, at least | {runtime} | |");
    let (writes, others) = (writes.median(), others.median());
    println!("| … balsa's floor, for {writes:.1} writes and {others:.1} other messages, ms | {floor} | |");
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
    let before = Metrics::of_agent(cluster)?;
    println!("| {pods} pods with an HTTP probe a second: {} | ≤ 10 |", busy(cluster, window)?);
    let after = Metrics::of_agent(cluster)?;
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
    Ok(format!("balsa / containerd, % of a core | {balsa:.2} / {containerd:.1}"))
}
