//! From the first created pod to the last bound one: our store, API server and scheduler beside the stock ones, in turns.

use std::process::Command;
use std::time::Instant;

use anyhow::{Context, Result};
use balsa_lab::usage::{cpu_seconds, resident_mib};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::hollow;
use crate::connection::{Access, Connection, Write};
use crate::objects;
use crate::requests::{CLIENTS, await_answer, send_all};
use crate::servers::{Program, Side, balsa, data_dir, given_or_built};
use crate::spread::Spread;

const NODES: usize = 5_000;
const PODS: usize = 10_000;
const ROUNDS: usize = 3;
const NAMESPACE: &str = "/api/v1/namespaces/shop";

/// The figures of [`round`], in its order, with the aims of their ratios.
const ROWS: [(&str, &str); 5] = [
    ("pods per second", "≥ 4"),
    ("CPU of the scheduler, µs per pod", ""),
    ("CPU of API server and store, µs per pod", ""),
    ("memory of the scheduler, MiB", ""),
    ("events written by then, which both may drop", ""),
];

pub fn table(divisor: usize, runtime: &Runtime) -> Result<String> {
    let (nodes, pods) = (NODES / divisor, PODS / divisor);
    let stock = Program::Stock {
        server: given_or_built(&None, "kube-apiserver")?,
        etcd: given_or_built(&None, "etcd")?,
    };
    let scheduler = given_or_built(&None, "kube-scheduler")?;
    let (mut ours, mut theirs) = (Vec::new(), Vec::new());
    for _ in 0..ROUNDS {
        ours.push(round(Program::Balsa, balsa("scheduler")?, nodes, pods, runtime)?);
        theirs.push(round(stock.clone(), Command::new(&scheduler), nodes, pods, runtime)?);
    }
    let mut table = format!(
        "{CLIENTS} clients create pods by REST, in {ROUNDS} rounds on new clusters. Neither scheduler limits its requests. Upstream: {}.\n\n\
         | create → bound, {nodes} nodes, {pods} pods | Balsa | upstream | ratio | aim |\n|---|---|---|---|---|\n",
        stock.version()?
    );
    for (row, (name, aim)) in ROWS.into_iter().enumerate() {
        let [ours, theirs]: [Spread; 2] =
            [&ours, &theirs].map(|rounds| rounds.iter().map(|round| round[row]).collect());
        table +=
            &format!("| {name} | {ours} | {theirs} | {:.2} | {aim} |\n", ours.median() / theirs.median());
    }
    Ok(table)
}

fn round(
    program: Program,
    scheduler: Command,
    nodes: usize,
    pods: usize,
    runtime: &Runtime,
) -> Result<[f64; ROWS.len()]> {
    let dir = data_dir()?;
    let side = Side::start(program, dir.path(), runtime)?;
    runtime.block_on(prepare(&side.access, nodes))?;
    let scheduler = side.start_component("kube-scheduler", scheduler)?;
    let place = |pods| runtime.block_on(place(&side.access, pods)).with_context(|| scheduler.log_tail(10));
    // The first binding shows that the scheduler knows all nodes.
    place(vec![pod(pods)])?;
    let writes = (0..pods).map(pod).collect();
    let (started, scheduler_before, servers_before) =
        (Instant::now(), cpu_seconds(scheduler.pid()), side.cpu_seconds());
    place(writes)?;
    let pods = pods as f64;
    Ok([
        pods / started.elapsed().as_secs_f64(),
        (cpu_seconds(scheduler.pid()) - scheduler_before) * 1e6 / pods,
        (side.cpu_seconds() - servers_before) * 1e6 / pods,
        resident_mib(scheduler.pid()),
        runtime.block_on(count_events(&side.access))?,
    ])
}

async fn prepare(access: &Access, nodes: usize) -> Result<()> {
    send_all(access, [objects::namespace("shop")]).await?;
    let account = json!({ "apiVersion": "v1", "kind": "ServiceAccount", "metadata": { "name": "default" } });
    send_all(access, [Write::create(format!("{NAMESPACE}/serviceaccounts"), &account)]).await?;
    hollow::register(access, nodes).await
}

fn pod(number: usize) -> Write {
    let meta = json!({ "name": format!("pod-{number}"), "labels": { "app": "web" } });
    let pod = json!({ "apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": objects::pod_spec() });
    Write::create(format!("{NAMESPACE}/pods"), &pod)
}

async fn place(access: &Access, pods: Vec<Write>) -> Result<()> {
    send_all(access, pods).await?;
    let is_empty = |list: &Value| list["items"] == json!([]) && list["metadata"]["continue"].is_null();
    await_answer(access, &format!("{NAMESPACE}/pods?limit=1&fieldSelector=spec.nodeName%3D"), is_empty).await
}

async fn count_events(access: &Access) -> Result<f64> {
    let page = Connection::open(access).await?.get(&format!("{NAMESPACE}/events?limit=1")).await?;
    Ok(1.0 + page["metadata"]["remainingItemCount"].as_f64().context("the list of events has no count")?)
}
