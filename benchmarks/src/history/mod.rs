//! Measures what the archive costs a write, and how fast it answers. All changes are status updates of 1,000 pods.

use std::time::Instant;

use anyhow::{Context, Result};
use balsa_lab::usage;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::connection::{Access, Connection, Write};
use crate::sample;
use crate::servers::{Program, Side, data_dir};
use crate::spread::Spread;

const PODS: usize = 1000;
const CLIENTS: usize = 20;
const ROUNDS: usize = 7;
const CHANGES_PER_ROUND: usize = 8000;
const POD_PATH: &str = "/api/v1/namespaces/default/pods";
const POLICY_PATH: &str = "/apis/history.balsa.local/v1/policies/default";
const HISTORY_PATH: &str =
    "/apis/history.balsa.local/v1/namespaces/default/changes?resource=pods&name=web-7&limit=50";

#[derive(clap::Args)]
pub struct Options {
    /// Changes to archive before the reads are measured
    #[arg(long, default_value_t = 100_000)]
    changes: usize,
}

pub fn run(options: &Options) -> Result<()> {
    let (runtime, dir) = (Runtime::new().context("start a runtime")?, data_dir()?);
    let side = Side::start(Program::Balsa, dir.path(), &runtime)?;
    println!("Machine: {}.\n\n| median (min to max) | result | aim |\n|---|---|---|", usage::describe());
    runtime.block_on(async {
        let mut connection = Connection::open(&side.access).await?;
        let account = json!({ "metadata": { "name": "default" } });
        Write::create("/api/v1/namespaces/default/serviceaccounts", &account).send(&mut connection).await?;
        write(&side.access, PODS, |number| Write::create(POD_PATH, &pod(number))).await?;
        compare_writes(&side.access, &mut connection).await?;
        measure_reads(&side.access, options.changes).await
    })
}

async fn compare_writes(access: &Access, connection: &mut Connection) -> Result<()> {
    let (mut without, mut with) = (Vec::new(), Vec::new());
    for _ in 0..ROUNDS {
        for (keep, rates) in [("nothing", &mut without), ("versions", &mut with)] {
            let policy = json!({ "keep": { "*": keep, "secrets": keep }, "maxBytes": u64::MAX });
            Write::patch(POLICY_PATH.to_owned(), &policy).send(connection).await?;
            rates.push(write(access, CHANGES_PER_ROUND, status).await?);
        }
    }
    let ratios: Spread = with.iter().zip(without).map(|(with, without)| with / without).collect();
    println!("| writes per second with history | {} | |", with.into_iter().collect::<Spread>());
    println!("| … to those without | {ratios} | ≥ 0.93 |");
    Ok(())
}

async fn measure_reads(access: &Access, changes: usize) -> Result<()> {
    let get = async |path: &str| Connection::open(access).await?.get(path).await;
    let size = async || get(POLICY_PATH).await?["bytes"].as_f64().context("read the archive's size");
    let (before, list) = (size().await?, get(&format!("{POD_PATH}?limit=1")).await?);
    let past = format!("/at/{}{POD_PATH}", list["metadata"]["resourceVersion"].as_str().unwrap_or_default());
    write(access, changes, status).await?;
    println!(
        "| bytes per change, before RocksDB compresses them | {:.0} | ≤ 300 |",
        (size().await? - before) / changes as f64
    );
    for (name, path, aim) in
        [("50 versions of a pod", HISTORY_PATH, 100), ("the oldest list of 1,000 pods", &past, 300)]
    {
        let mut times = Vec::new();
        for _ in 0..ROUNDS {
            let started = Instant::now();
            get(path).await?;
            times.push(started.elapsed().as_secs_f64() * 1e3);
        }
        println!(
            "| {name} after {changes} changes, ms | {} | ≤ {aim} |",
            times.into_iter().collect::<Spread>()
        );
    }
    Ok(())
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
