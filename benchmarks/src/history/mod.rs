//! Measures what the archive costs a write, and how fast it answers. All changes are status updates of 1,000 pods.

mod console;
mod replay;

use std::time::Instant;

use anyhow::{Context, Result};
use balsa_lab::{process, usage};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::connection::{Access, Connection, Write};
use crate::sample;
use crate::servers::{Program, Side, balsa, data_dir};
use crate::spread::Spread;

const PODS: usize = 1000;
const CLIENTS: usize = 20;
const ROUNDS: usize = 7;
const CHANGES_PER_ROUND: usize = 8000;
/// Every 32nd version is stored whole.
const SIZED_CHANGES: usize = 32 * PODS;
const POD_PATH: &str = "/api/v1/namespaces/default/pods";
const POLICY_PATH: &str = "/apis/history.balsa.local/v1/policies/default";

#[derive(clap::Args)]
pub struct Options {
    /// Changes to archive before the reads are measured
    #[arg(long, default_value_t = 10_000_000)]
    changes: usize,
    /// Pods to create before the console is measured
    #[arg(long, default_value_t = 150_000, value_parser = clap::value_parser!(u32).range(20_000..))]
    pods: u32,
}

pub fn run(options: &Options) -> Result<()> {
    let (runtime, dir) = (Runtime::new().context("start a runtime")?, data_dir()?);
    let mut side = Side::start(Program::Balsa, dir.path(), &runtime)?;
    println!("Machine: {}.\n\n| median (min to max) | result | aim |\n|---|---|---|", usage::describe());
    runtime.block_on(async {
        let mut connection = Connection::open(&side.access).await?;
        let account = json!({ "metadata": { "name": "default" } });
        Write::create("/api/v1/namespaces/default/serviceaccounts", &account).send(&mut connection).await?;
        write(&side.access, PODS, |number| Write::create(POD_PATH, &pod(number))).await?;
        compare_writes(&side.access, "at first").await
    })?;
    let past = runtime.block_on(measure_size(&side.access))?;
    side.without_server(&runtime, |side| grow_archive(side, &runtime, options.changes))?;
    let (kubeconfig, after) =
        (side.kubeconfig("admin", &["system:masters"])?, format!("after {} changes", options.changes));
    for name in ["history", "why"] {
        print_times(&format!("`balsa {name}` of a pod {after}"), 100, || {
            process::output(balsa(name)?.arg("pod/web-7").env("KUBECONFIG", &kubeconfig)).map(drop)
        })?;
    }
    print_times(&format!("the oldest list of 1,000 pods {after}"), 300, || {
        runtime.block_on(get(&side.access, &past)).map(drop)
    })?;
    // This hides the past, so it comes after the reads.
    runtime.block_on(compare_writes(&side.access, &after))?;
    let pods = options.pods as usize;
    runtime
        .block_on(write(&side.access, pods - PODS, |number| Write::create(POD_PATH, &pod(PODS + number))))?;
    console::measure(&kubeconfig, pods)
}

/// It first measures at a tenth of the changes, when the store's caches are full.
fn grow_archive(side: &mut Side, runtime: &Runtime, changes: usize) -> Result<()> {
    for (from, to) in [(0, changes / 10), (changes / 10, changes)] {
        runtime.block_on(replay::write(side.store_url(), to - from))?;
        let memory = usage::anonymous_mib(side.pids()[0]);
        println!("| the store's anonymous memory after {to} changes, MiB | {memory:.0} | no growth |");
        let restarts = (0..ROUNDS).map(|_| Ok(side.restart_store()?.as_secs_f64() * 1e3));
        println!("| … its restart, ms | {} | no growth |", restarts.collect::<Result<Spread>>()?);
    }
    Ok(())
}

fn print_times(name: &str, aim: u32, run: impl Fn() -> Result<()>) -> Result<()> {
    let time = |_| {
        let started = Instant::now();
        run().map(|()| started.elapsed().as_secs_f64() * 1e3)
    };
    println!("| {name}, ms | {} | ≤ {aim} |", (0..ROUNDS).map(time).collect::<Result<Spread>>()?);
    Ok(())
}

async fn get(access: &Access, path: &str) -> Result<Value> {
    Connection::open(access).await?.get(path).await
}

async fn compare_writes(access: &Access, when: &str) -> Result<()> {
    let connection = &mut Connection::open(access).await?;
    let (mut without, mut with) = (Vec::new(), Vec::new());
    for _ in 0..ROUNDS {
        for (keep, rates) in [("nothing", &mut without), ("versions", &mut with)] {
            let policy = json!({ "keep": { "*": keep, "secrets": keep }, "maxBytes": u64::MAX });
            Write::patch(POLICY_PATH.to_owned(), &policy).send(connection).await?;
            rates.push(write(access, CHANGES_PER_ROUND, status).await?);
        }
    }
    let ratios: Spread = with.iter().zip(without).map(|(with, without)| with / without).collect();
    println!("| writes per second with history, {when} | {} | |", with.into_iter().collect::<Spread>());
    println!("| … to those without | {ratios} | ≥ 0.93 |");
    Ok(())
}

/// Returns the path of the list before the changes.
async fn measure_size(access: &Access) -> Result<String> {
    let size = async || get(access, POLICY_PATH).await?["bytes"].as_f64().context("read the archive's size");
    let (before, list) = (size().await?, get(access, &format!("{POD_PATH}?limit=1")).await?);
    let past = format!("/at/{}{POD_PATH}", list["metadata"]["resourceVersion"].as_str().unwrap_or_default());
    write(access, SIZED_CHANGES, status).await?;
    println!(
        "| bytes per change, before RocksDB compresses them | {:.0} | ≤ 300 |",
        (size().await? - before) / SIZED_CHANGES as f64
    );
    Ok(past)
}

/// Returns the writes per second.
async fn write(access: &Access, count: usize, request: fn(usize) -> Write) -> Result<f64> {
    let started = Instant::now();
    let clients = (0..CLIENTS).map(|client| {
        let access = access.clone();
        tokio::spawn(async move {
            let mut connection = Connection::open(&access).await?;
            for number in (client..count).step_by(CLIENTS) {
                request(number).send(&mut connection).await?;
            }
            Ok(())
        })
    });
    sample::join(clients.collect()).await?;
    Ok(count as f64 / started.elapsed().as_secs_f64())
}

fn pod(number: usize) -> Value {
    let container = json!({ "name": "web", "image": "example.com/web:1", "resources": { "requests": { "cpu": "100m" } } });
    json!({ "metadata": { "name": format!("web-{number}"), "labels": { "app": "web" } }, "spec": { "containers": [container] } })
}

fn status(number: usize) -> Write {
    let ready = if (number / PODS).is_multiple_of(2) { "True" } else { "False" };
    let time = format!("2026-01-01T00:{:02}:{:02}Z", number / PODS % 60, number % 60);
    let conditions = ["Ready", "ContainersReady"]
        .map(|name| json!({ "type": name, "status": ready, "lastTransitionTime": time }));
    Write::patch(
        format!("{POD_PATH}/web-{}/status", number % PODS),
        &json!({ "status": { "conditions": conditions } }),
    )
}
