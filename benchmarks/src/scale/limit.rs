//! Adds nodes without pods, step by step, until the control plane falls behind their heartbeats.

use std::time::{Duration, Instant};

use anyhow::Result;
use balsa_lab::{Process, usage};
use serde_json::json;
use tokio::runtime::Runtime;

use super::cluster::{Cluster, JOINED, simulate};
use super::disruptions::{AFTERMATH, readiness};
use super::latency::sample;
use super::load::items;
use crate::connection::{Connection, Write};
use crate::servers::Program;

const STEPS: usize = 5;
const JOIN_TIME: Duration = Duration::from_secs(240);
/// An API server holds a connection for each of its nodes. So many fit a limit of 20,000 open files.
const NODES_PER_SERVER: usize = 8000;

/// Changes sysctls, so it must run in a network namespace of the benchmark.
pub fn run(nodes: usize, runtime: &Runtime) -> Result<()> {
    // Each node takes two local ports. The servers' ports are spared.
    std::fs::write("/proc/sys/net/ipv4/ip_local_port_range", "1024 65535")?;
    std::fs::write("/proc/sys/net/ipv4/ip_local_reserved_ports", "24400-24499")?;
    println!(
        "\n| nodes | API servers | cores of the control plane | its memory, MiB | p99 of a patch, ms | nodes NotReady | leases that leaders lost |\n|---|---|---|---|---|---|---|"
    );
    let added = nodes / STEPS;
    let mut cluster = Cluster::start(Program::Balsa, added, runtime)?;
    let (mut servers, mut simulations) = (Vec::new(), Vec::new());
    for step in 1..STEPS {
        if !row(&cluster, &servers, runtime)? {
            return Ok(());
        }
        if step.is_multiple_of(NODES_PER_SERVER / added) {
            servers.push(cluster.side.add_server(runtime)?);
        }
        let range = format!("10.{}.0.0/12", 16 * step);
        let mut simulation = simulate(&cluster.side, &format!("step{step}"), added, &range)?;
        let joined = simulation.wait_for_log(JOINED, JOIN_TIME);
        // A simulation that crashed says nothing about the control plane.
        if joined.is_err() && simulation.ended().is_some() {
            return joined;
        }
        simulations.push(simulation);
        if let Err(error) = joined {
            eprintln!("the last {added} nodes did not all join: {error:#}");
            break;
        }
    }
    row(&cluster, &servers, runtime).map(drop)
}

/// Returns whether all nodes are Ready.
fn row(cluster: &Cluster, servers: &[Process], runtime: &Runtime) -> Result<bool> {
    let sum = |of_process: fn(u32) -> f64| -> f64 {
        cluster.pids().chain(servers.iter().map(Process::pid)).map(of_process).sum()
    };
    let patch = async |connection: &mut Connection, turn: usize| {
        let labels = json!({ "metadata": { "labels": { "turn": turn.to_string() } } });
        Write::patch("/api/v1/namespaces/default".to_owned(), &labels).send(connection).await
    };
    let (access, began, before) = (&cluster.side.access, Instant::now(), sum(usage::cpu_seconds));
    let patches = runtime.block_on(sample(access, AFTERMATH, Duration::from_millis(100), patch))?;
    let cores = (sum(usage::cpu_seconds) - before) / began.elapsed().as_secs_f64();
    let nodes = runtime.block_on(async { Connection::open(access).await?.get("/api/v1/nodes").await })?;
    let not_ready = items(&nodes).filter(|node| readiness(node)["status"] != "True").count();
    println!(
        "| {} | {} | {cores:.2} | {:.0} | {:.0} | {not_ready} | {} |",
        items(&nodes).count(),
        1 + servers.len(),
        sum(usage::resident_mib),
        patches.p99_ms,
        cluster.lost_leases()
    );
    Ok(not_ready == 0)
}
