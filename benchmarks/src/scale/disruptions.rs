//! Disrupts the full cluster, and counts the healthy nodes whose readiness changed.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use balsa_lab::{eventually, usage};
use nix::sys::signal::Signal;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::cluster::{Cluster, FRAGILE};
use super::load::{POLL_PAUSE, items};
use crate::connection::{Connection, Write};
use crate::requests::await_answer_every;

/// Longer than the 50 s after which a silent node turns NotReady.
pub const AFTERMATH: Duration = Duration::from_secs(60);

pub fn run(cluster: &mut Cluster, nodes: usize, runtime: &Runtime) -> Result<()> {
    println!(
        "\n| disruption | time, s | healthy nodes that turned NotReady | leases that leaders lost | sum of the peaks of memory, to before |\n|---|---|---|---|---|"
    );
    let access = &cluster.side.access.clone();
    let wait = |path, is_wanted: &dyn Fn(&Value) -> bool| {
        runtime.block_on(await_answer_every(5 * POLL_PAUSE, access, path, is_wanted))
    };
    let _members = cluster.side.add_members()?;
    row(cluster, runtime, "the API server restarts", |cluster| {
        cluster.side.without_server(runtime, |_| Ok(()))
    })?;
    row(cluster, runtime, "the store's leader dies, until the next write", |cluster| {
        let write = || {
            Write::patch(
                "/api/v1/namespaces/default".to_owned(),
                &json!({"metadata": {"labels": {"leader": "new"}}}),
            )
        };
        cluster.side.kill_leader(|| {
            eventually("a write succeeds", AFTERMATH, || {
                runtime.block_on(async { write().send(&mut Connection::open(access).await?).await })
            })
        })
    })?;
    row(cluster, runtime, &format!("{} nodes fall silent and return", nodes / 5), |cluster| {
        [(Signal::SIGSTOP, "Unknown"), (Signal::SIGCONT, "True")].into_iter().try_for_each(
            |(signal, status)| {
                cluster.fragile.signal(signal)?;
                wait("/api/v1/nodes", &|list| {
                    items(list)
                        .filter(|node| is_fragile(node))
                        .all(|node| readiness(node)["status"] == status)
                })
            },
        )
    })?;
    row(cluster, runtime, "a namespace with a fifth of the pods is deleted", |_| {
        let code = runtime
            .block_on(async {
                Connection::open(access).await?.ask("DELETE", "/api/v1/namespaces/team-4", "", "").await
            })?
            .code;
        ensure!(code == 200, "the deletion was answered with {code}");
        wait("/api/v1/namespaces", &|list| {
            items(list).all(|namespace| namespace["metadata"]["name"] != "team-4")
        })
    })
}

fn row(
    cluster: &mut Cluster,
    runtime: &Runtime,
    name: &str,
    disrupt: impl FnOnce(&mut Cluster) -> Result<()>,
) -> Result<()> {
    let transitions = |cluster: &Cluster| -> Result<BTreeSet<_>> {
        let list = runtime
            .block_on(async { Connection::open(&cluster.side.access).await?.get("/api/v1/nodes").await })?;
        Ok(items(&list)
            .filter(|node| !is_fragile(node))
            .map(|node| format!("{} {}", node["metadata"]["name"], readiness(node)["lastTransitionTime"]))
            .collect())
    };
    cluster.pids().try_for_each(usage::forget_peak)?;
    let (before, memory, began) = (transitions(cluster)?, cluster.sum(usage::resident_mib), Instant::now());
    let lost_before = cluster.lost_leases();
    disrupt(cluster)?;
    let seconds = began.elapsed().as_secs_f64();
    std::thread::sleep(AFTERMATH);
    let lost = cluster.lost_leases() - lost_before;
    ensure!(cluster.pids().all(|pid| usage::resident_mib(pid) > 0.0), "a component has ended");
    println!(
        "| {name} | {seconds:.1} | {} | {lost} | {:.2} |",
        before.difference(&transitions(cluster)?).count(),
        cluster.sum(usage::peak_mib) / memory
    );
    Ok(())
}

fn is_fragile(node: &Value) -> bool {
    node["metadata"]["name"].as_str().is_some_and(|name| name.starts_with(FRAGILE))
}

pub fn readiness(node: &Value) -> &Value {
    node["status"]["conditions"]
        .as_array()
        .into_iter()
        .flatten()
        .find(|condition| condition["type"] == "Ready")
        .unwrap_or(&Value::Null)
}
