//! Bounds how often one request wakes the threads of three members (docs/design/store.md).

use anyhow::{Context, Result, ensure};
use balsa_wire::etcd::etcdserverpb::kv_client::KvClient;
use balsa_wire::etcd::etcdserverpb::{PutRequest, RangeRequest};

use crate::load;
use crate::members::Members;

const ROUNDS: usize = 60;
const REQUESTS_PER_ROUND: u64 = 5;

#[test]
fn a_lone_request_wakes_few_threads() -> Result<()> {
    let mut members = Members::new(3)?;
    members.start_all(None)?;
    let (endpoint, pids) =
        (members.endpoint(members.leader()?), [0, 1, 2].map(|member| members.process(member).pid()));
    load::run(async {
        let mut kv = KvClient::new(load::connect(&endpoint));
        let put = fewest(&pids, async || kv.put(PutRequest { key: "k".into(), ..Default::default() }).await)
            .await?;
        let get =
            fewest(&pids, async || kv.range(RangeRequest { key: "k".into(), ..Default::default() }).await)
                .await?;
        println!("wake-ups: {put} for a put, {get} for a linearizable get");
        ensure!(put <= 30 && get <= 8);
        Ok(())
    })
}

/// Of the best round, because heartbeats and snapshots fall into the others.
async fn fewest<T>(pids: &[u32], mut request: impl AsyncFnMut() -> tonic::Result<T>) -> Result<u64> {
    let mut rounds = Vec::new();
    for _ in 0..ROUNDS {
        let before = wake_ups(pids)?;
        for _ in 0..REQUESTS_PER_ROUND {
            request().await?;
        }
        // A thread that ends takes its count along.
        rounds.extend(wake_ups(pids)?.checked_sub(before).filter(|count| *count > 0));
    }
    Ok(rounds.into_iter().min().context("the kernel counts no wake-ups")? / REQUESTS_PER_ROUND)
}

/// Leaves out the threads of the log. How often a sync waits depends on the file system.
fn wake_ups(pids: &[u32]) -> Result<u64> {
    let mut count = 0;
    for pid in pids {
        for thread in std::fs::read_dir(format!("/proc/{pid}/task"))? {
            let status = std::fs::read_to_string(thread?.path().join("status")).unwrap_or_default();
            if let Some(number) =
                status.lines().find_map(|line| line.strip_prefix("voluntary_ctxt_switches:"))
                && !status.starts_with("Name:\traft-log")
            {
                count += number.trim().parse::<u64>()?;
            }
        }
    }
    Ok(count)
}
