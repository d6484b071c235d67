//! Lists of keys that have aged as a cluster's do, read by an ordinary client that decodes every row.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use balsa_wire::etcd::etcdserverpb::{RangeRequest, RangeResponse};
use tokio::runtime::Runtime;

use super::group::Group;
use super::wire::{self, Client};
use super::{Bench, load, ordinary};
use crate::sample::Sample;

const NAME: &str = "aged";
const HOT: &str = "hot/";
const HOT_KEYS: u64 = 1_000;
/// The first of the hot keys also get thousands of versions.
const HOTTEST_KEYS: u64 = 100;
const COLD: &str = "cold/";
const COLD_KEYS: u64 = 100_000;
const PAGE: u64 = 500;
const CLIENTS: usize = 8;

/// Happens to the store before a row is measured.
#[derive(Clone, Copy)]
enum Change {
    None,
    /// The first `keys` hot keys are written `times` times.
    Versions {
        keys: u64,
        times: usize,
    },
    Compaction,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Read {
    List,
    Page,
    /// A page at the revision before the last write, as the later pages of a list are.
    OldPage,
    /// Pages all over the cold keys, which are more than any cache of values holds.
    ColdPage,
    /// Lists while the history of the updates before is being removed.
    Compacting,
    /// A single list after every key was written again, so that no value is cached.
    FirstList,
}

const fn versions(times: usize) -> Change {
    Change::Versions { keys: HOT_KEYS, times }
}

const STAGES: [(&str, Change, Read); 10] = [
    ("aged: list of 1,000 keys, fresh", versions(1), Read::List),
    ("… after 200,000 updates", versions(200), Read::List),
    ("… after their compaction", Change::Compaction, Read::List),
    ("… after 10,000 more updates", versions(10), Read::List),
    ("… a page of 500", Change::None, Read::Page),
    ("… a page of 500, 100 changes ago", Change::None, Read::OldPage),
    ("… the first list after all keys changed, 1 client", Change::None, Read::FirstList),
    (
        "… after 2,000 more versions of 100 of the keys",
        Change::Versions { keys: HOTTEST_KEYS, times: 2_000 },
        Read::List,
    ),
    ("… while history is being compacted", Change::None, Read::Compacting),
    ("… a page of 500 of 100,000 cold keys", Change::None, Read::ColdPage),
];

pub(super) fn run(bench: &mut Bench) -> Result<()> {
    if !bench.options.wants(NAME) {
        return Ok(());
    }
    let (groups, runtime) = (bench.start_both(NAME, COLD, COLD_KEYS)?, bench.runtime);
    for (name, change, read) in STAGES {
        // Ours changes last, and so has no time to tidy up before it is measured.
        for group in groups.iter().rev() {
            runtime.block_on(apply(&group.leader_endpoint(runtime)?, change))?;
        }
        bench.row(name, ["≥ 4", ""], groups.each_ref(), |group, round| {
            measure(group, read, round, runtime)
        })?;
    }
    Ok(())
}

async fn apply(endpoint: &str, change: Change) -> Result<()> {
    match change {
        Change::None => Ok(()),
        Change::Versions { keys, times } => load::rewrite(endpoint, HOT, keys, times).await,
        Change::Compaction => Client::connect(endpoint, 1).await?[0].compact().await,
    }
}

fn measure(group: &Group, read: Read, round: Duration, runtime: &Runtime) -> Result<Sample> {
    let endpoint = &group.leader_endpoint(runtime)?;
    match read {
        Read::FirstList => runtime.block_on(first_lists(endpoint, round)),
        Read::Compacting => runtime.block_on(async {
            apply(endpoint, versions(100)).await?;
            Ok(tokio::try_join!(lists(endpoint, read, round), apply(endpoint, Change::Compaction))?.0)
        }),
        _ => group.metered(runtime, lists(endpoint, read, round)),
    }
}

async fn lists(endpoint: &str, read: Read, round: Duration) -> Result<Sample> {
    let mut clients = Client::connect(endpoint, CLIENTS).await?;
    let at = if read == Read::OldPage { clients[0].revision().await? - 1 } else { 0 };
    let started = Instant::now();
    let clients = (0..).zip(clients).map(|(number, mut client): (u64, _)| async move {
        let (mut latencies, mut from) = (Vec::new(), number * COLD_KEYS / CLIENTS as u64);
        while started.elapsed() < round {
            let request = match read {
                Read::List | Read::FirstList | Read::Compacting => hot(0, 0),
                Read::Page | Read::OldPage => hot(PAGE, at),
                Read::ColdPage => {
                    RangeRequest { key: load::key(COLD, from), range_end: "cold0".into(), ..hot(PAGE, 0) }
                }
            };
            latencies.push(list(&mut client, request).await?);
            from = (from + PAGE) % COLD_KEYS;
        }
        Ok(latencies)
    });
    ordinary::together(clients).await
}

/// The time of the writes does not count.
async fn first_lists(endpoint: &str, round: Duration) -> Result<Sample> {
    let mut client = Client::connect(endpoint, 1).await?.remove(0);
    let (started, mut latencies) = (Instant::now(), Vec::new());
    while started.elapsed() < round {
        load::fill(endpoint, HOT, HOT_KEYS).await?;
        latencies.push(list(&mut client, hot(0, 0)).await?);
    }
    let listing = latencies.iter().sum();
    Ok(Sample::of(latencies, listing))
}

fn hot(limit: u64, revision: i64) -> RangeRequest {
    RangeRequest {
        key: HOT.into(),
        range_end: "hot0".into(),
        limit: limit as i64,
        revision,
        ..Default::default()
    }
}

async fn list(client: &mut Client, request: RangeRequest) -> Result<Duration> {
    let asked = Instant::now();
    let answer: RangeResponse = client.ask(wire::RANGE, &request).await?;
    let wanted = if request.limit == 0 { HOT_KEYS as usize } else { request.limit as usize };
    ensure!(answer.kvs.len() == wanted, "the list has {} of {wanted} rows", answer.kvs.len());
    Ok(asked.elapsed())
}
