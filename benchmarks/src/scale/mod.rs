//! `bench scale`: a whole control plane with simulated nodes, each of which has 30 pods.

mod cluster;
mod disruptions;
mod latency;
mod limit;
mod load;

use std::time::{Duration, Instant};

use anyhow::Result;
use balsa_lab::{Host, usage};
use tokio::runtime::Runtime;

use crate::endpoint_probe::{Probe, Proxy, node_agent};
use crate::servers::{Program, given_or_built};
use cluster::Cluster;

#[derive(Debug, clap::Args)]
pub struct Options {
    /// Number of nodes, rounded down to hundreds [default: 1000 for cost, 5000 for envelope, 30000 for limit]
    #[arg(long, value_parser = clap::value_parser!(u16).range(100..=32_000))]
    nodes: Option<u16>,
    /// Measure only this table
    #[arg(long)]
    only: Option<Table>,
    /// Folder with etcd, kube-apiserver, kube-controller-manager and kube-scheduler [default: built with Go]
    #[arg(long, value_name = "DIR")]
    stock: Option<std::path::PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, clap::ValueEnum)]
enum Table {
    /// Processor time and memory beside upstream
    Cost,
    /// Balsa's growth, latency and recovery
    Envelope,
    /// The most nodes whose heartbeats this machine carries
    Limit,
}

pub fn run(options: &Options) -> Result<()> {
    let (runtime, nodes) = (Runtime::new()?, |usual| usize::from(options.nodes.unwrap_or(usual) / 100 * 100));
    println!("machine: {}", usage::describe());
    let is_wanted = |table| options.only.is_none_or(|only| only == table);
    if is_wanted(Table::Cost) {
        cost(options, nodes(1000), &runtime)?;
    }
    if is_wanted(Table::Envelope) {
        Host::create()?.run_inside(|| envelope(nodes(5000), &Runtime::new()?))??;
    }
    if is_wanted(Table::Limit) {
        Host::create()?.run_inside(|| limit::run(nodes(30_000), &Runtime::new()?))??;
    }
    Ok(())
}

fn cost(options: &Options, nodes: usize, runtime: &Runtime) -> Result<()> {
    let stock = |name| given_or_built(&options.stock.as_ref().map(|folder| folder.join(name)), name);
    // The cluster finds these two beside the API server.
    stock("kube-controller-manager").and_then(|_| stock("kube-scheduler"))?;
    let upstream = Program::Stock { server: stock("kube-apiserver")?, etcd: stock("etcd")? };
    let pods = nodes * load::PODS_PER_NODE;
    println!(
        "\n| {nodes} nodes, {pods} pods | Balsa | {} | ratio | aim |\n|---|---|---|---|---|",
        upstream.version()?
    );
    let measure = |program| -> Result<_> {
        let cluster = Cluster::start(program, nodes, runtime)?;
        let (began, before) = (Instant::now(), cluster.sum(usage::cpu_seconds));
        runtime.block_on(load::create(&cluster.side.access, nodes, 0..10))?;
        cluster.print_shares();
        Ok([
            began.elapsed().as_secs_f64(),
            pods as f64 / (cluster.sum(usage::cpu_seconds) - before),
            cluster.sum(usage::resident_mib),
        ])
    };
    let rows = [
        ("until all are available, s", ""),
        ("pods per CPU second of the control plane", "≥ 6"),
        ("its memory then, MiB", "≤ 0.25"),
    ];
    for ((name, aim), (ours, theirs)) in
        rows.into_iter().zip(measure(Program::Balsa)?.into_iter().zip(measure(upstream)?))
    {
        println!("| {name} | {ours:.0} | {theirs:.0} | {:.2} | {aim} |", ours / theirs);
    }
    Ok(())
}

fn envelope(nodes: usize, runtime: &Runtime) -> Result<()> {
    let began = Instant::now();
    let mut cluster = Cluster::start(Program::Balsa, nodes, runtime)?;
    // Before other Services can take its address.
    let probe = Probe::create(&cluster.side.access, 1, Duration::from_secs(120))?;
    println!(
        "\n| pods on {nodes} nodes | time, s | CPU for each added pod, ms | memory, MiB |\n|---|---|---|---|"
    );
    println!("| 0 | {} | | {:.0} |", began.elapsed().as_secs(), cluster.sum(usage::resident_mib));
    for tenth in 0..10 {
        let (before, pods) = (cluster.sum(usage::cpu_seconds), nodes * load::PODS_PER_NODE / 10);
        runtime.block_on(load::create(&cluster.side.access, nodes, tenth..tenth + 1))?;
        let each_ms = (cluster.sum(usage::cpu_seconds) - before) * 1e3 / pods as f64;
        println!(
            "| {} | {} | {each_ms:.1} | {:.0} |",
            pods * (tenth + 1),
            began.elapsed().as_secs(),
            cluster.sum(usage::resident_mib)
        );
    }
    cluster.print_shares();
    let measured = with_real_node(&cluster, &probe, || {
        runtime.block_on(latency::under_rollout(&cluster.side.access, nodes))
    });
    disruptions::run(&mut cluster, nodes, runtime).and(measured)
}

fn with_real_node(cluster: &Cluster, probe: &Probe, load: impl FnOnce() -> Result<()>) -> Result<()> {
    let dir = tempfile::Builder::new().prefix("balsa-").tempdir_in("/tmp")?;
    probe.change(0)?;
    let _agent = Proxy::start(node_agent("nftables", dir.path())?, &cluster.side, &dir.path().join("log"))?;
    let first_rules = probe.seconds_until_first_rules();
    let quiet = probe.changes_ms();
    std::thread::scope(|scope| {
        let changes = scope.spawn(|| probe.changes_ms());
        load()?;
        println!(
            "\n| a real node | |\n|---|---|\n| from its start until its rules are in force, s | {:.1} |",
            first_rules?
        );
        println!("| from an endpoint's change until its rule is in force, ms | {} |", quiet?);
        println!(
            "| the same during that rollout and its lists, ms | {} |",
            changes.join().expect("it does not panic")?
        );
        Ok(())
    })
}
