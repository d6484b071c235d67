//! Lists of keys that have aged as a cluster's do, read by an ordinary client that decodes every row.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use balsa_proto::etcd::etcdserverpb::{CompactionRequest, CompactionResponse, RangeRequest, RangeResponse};
use futures::future::try_join_all;
use tokio::runtime::Runtime;

use super::group::Group;
use super::wire::{self, Client};
use super::{MEMBERS, Options, Plan, load};
use crate::measure::report::{Report, Row};
use crate::measure::sample::Sample;

const NAME: &str = "aged";
const HOT: &str = "hot/";
const HOT_KEYS: u64 = 1_000;
const COLD_KEYS: u64 = 100_000;
const CLIENTS: usize = 8;

/// Happens to the store before a row is measured.
#[derive(Clone, Copy)]
enum Change {
    None,
    /// Every hot key is written this many times.
    Versions(usize),
    Compaction,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Read {
    List,
    Page,
    /// A page at the revision before the last write, as the later pages of a list are.
    OldPage,
    /// A single list after every key was written again, so that no value is cached.
    FirstList,
}

const STAGES: [(&str, Change, Read); 7] = [
    ("aged: list of 1,000 keys, fresh", Change::Versions(1), Read::List),
    ("… after 200,000 updates", Change::Versions(200), Read::List),
    ("… after their compaction", Change::Compaction, Read::List),
    ("… after 10,000 more updates", Change::Versions(10), Read::List),
    ("… a page of 500", Change::None, Read::Page),
    ("… a page of 500, 100 changes ago", Change::None, Read::OldPage),
    ("… the first list after all keys changed, 1 client", Change::None, Read::FirstList),
];

pub fn run(options: &Options, plan: &Plan, dir: &Path, runtime: &Runtime, report: &mut Report) -> Result<()> {
    if options.only.as_ref().is_some_and(|part| !NAME.contains(part.as_str())) {
        return Ok(());
    }
    let start = |setup| Group::start(&setup, MEMBERS, &dir.join(NAME), runtime);
    let groups = [start(options.ours())?, start(options.stock())?];
    for group in &groups {
        runtime.block_on(load::fill(&group.leader_endpoint(runtime)?, "cold/", COLD_KEYS))?;
    }
    for (name, change, read) in STAGES {
        // Ours changes last, and so has no time to tidy up before it is measured.
        for group in groups.iter().rev() {
            runtime.block_on(apply(&group.leader_endpoint(runtime)?, change))?;
        }
        let (mut ours, mut theirs) = (Vec::new(), Vec::new());
        for _ in 0..plan.rounds {
            ours.push(measure(&groups[0], read, plan.round, runtime)?);
            theirs.push(measure(&groups[1], read, plan.round, runtime)?);
        }
        report.row(Row { name, aim: "≥ 4", p99_aim: "", ours, theirs });
    }
    Ok(())
}

async fn apply(endpoint: &str, change: Change) -> Result<()> {
    match change {
        Change::None => {}
        Change::Versions(count) => {
            for _ in 0..count {
                load::fill(endpoint, HOT, HOT_KEYS).await?;
            }
        }
        Change::Compaction => {
            let mut client = Client::connect(endpoint, 1).await?.remove(0);
            let request = CompactionRequest { revision: revision(&mut client).await?, physical: true };
            let _: CompactionResponse = client.ask(wire::COMPACT, &request).await?;
        }
    }
    Ok(())
}

fn measure(group: &Group, read: Read, round: Duration, runtime: &Runtime) -> Result<Sample> {
    let endpoint = group.leader_endpoint(runtime)?;
    if read == Read::FirstList {
        return runtime.block_on(first_lists(&endpoint, round));
    }
    let before = group.cpu_seconds();
    let mut sample = runtime.block_on(lists(&endpoint, read, round))?;
    sample.cpu_us = (group.cpu_seconds() - before) * 1e6 / sample.operations.max(1) as f64;
    Ok(sample)
}

async fn lists(endpoint: &str, read: Read, round: Duration) -> Result<Sample> {
    let mut clients = Client::connect(endpoint, CLIENTS).await?;
    let limit = if read == Read::List { 0 } else { 500 };
    let at = if read == Read::OldPage { revision(&mut clients[0]).await? - 1 } else { 0 };
    let started = Instant::now();
    let workers = clients.into_iter().map(|mut client| {
        tokio::spawn(async move {
            let mut latencies = Vec::new();
            while started.elapsed() < round {
                latencies.push(list(&mut client, limit, at).await?);
            }
            Ok(latencies)
        })
    });
    let latencies = try_join_all(workers).await?.into_iter().collect::<Result<Vec<_>>>()?;
    Ok(Sample::of(latencies.concat(), started.elapsed()))
}

/// The time of the writes does not count.
async fn first_lists(endpoint: &str, round: Duration) -> Result<Sample> {
    let mut client = Client::connect(endpoint, 1).await?.remove(0);
    let (started, mut latencies) = (Instant::now(), Vec::new());
    while started.elapsed() < round {
        load::fill(endpoint, HOT, HOT_KEYS).await?;
        latencies.push(list(&mut client, 0, 0).await?);
    }
    let listing = latencies.iter().sum();
    Ok(Sample::of(latencies, listing))
}

async fn list(client: &mut Client, limit: i64, revision: i64) -> Result<Duration> {
    let request =
        RangeRequest { key: HOT.into(), range_end: "hot0".into(), limit, revision, ..Default::default() };
    let asked = Instant::now();
    let answer: RangeResponse = client.ask(wire::RANGE, &request).await?;
    let wanted = if limit == 0 { HOT_KEYS as usize } else { limit as usize };
    ensure!(answer.kvs.len() == wanted, "the list has {} of {wanted} rows", answer.kvs.len());
    Ok(asked.elapsed())
}

async fn revision(client: &mut Client) -> Result<i64> {
    let answer: RangeResponse =
        client.ask(wire::RANGE, &RangeRequest { key: HOT.into(), ..Default::default() }).await?;
    Ok(answer.header.context("the answer has no header")?.revision)
}
