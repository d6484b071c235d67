//! Work at ten times its usual size, on one member: many leases, many keys under one prefix, many versions of one key.

use std::time::Instant;

use anyhow::{Context, Result, ensure};
use balsa_wire::etcd::etcdserverpb::lease_client::LeaseClient;
use balsa_wire::etcd::etcdserverpb::request_op::Request;
use balsa_wire::etcd::etcdserverpb::{
    LeaseGrantRequest, LeaseKeepAliveRequest, LeaseRevokeRequest, PutRequest, RangeRequest, RequestOp,
    TxnRequest,
};
use prost::Message;

use super::keep_alive::TTL_SECONDS;
use super::wire::{self, Client};
use super::{Bench, load, ordinary};
use crate::report::Figures;
use crate::spread::Spread;

const LEASES: i64 = 100_000;
const LEASE_CLIENTS: usize = 256;
const MILLION: u64 = 1_000_000;
const ROUNDS: usize = 5;

pub(super) fn run(bench: &mut Bench) -> Result<()> {
    let runtime = bench.runtime;
    bench.compare("100,000 leases", |group| runtime.block_on(leases(&group.endpoint(0))))?;
    bench.compare("a million keys under one prefix", |group| {
        runtime.block_on(one_prefix(&group.endpoint(0)))
    })?;
    bench.compare("a million updates of one key", |group| runtime.block_on(one_key(&group.endpoint(0))))
}

#[derive(Clone, Copy)]
enum LeaseStep {
    Grant,
    Renew,
    Revoke,
}

async fn leases(endpoint: &str) -> Result<Figures> {
    let steps = [
        ("100,000 leases: grant all, s", LeaseStep::Grant, LEASE_CLIENTS),
        ("… renew all, s", LeaseStep::Renew, LEASE_CLIENTS),
        ("… renew all on one stream, s", LeaseStep::Renew, 1),
        ("… revoke all, s", LeaseStep::Revoke, LEASE_CLIENTS),
    ];
    let mut figures = Vec::new();
    for (name, step, count) in steps {
        let channels = wire::channels(endpoint, count).await?;
        let began = Instant::now();
        let clients = (1..).zip(channels).map(|(first, channel)| async move {
            let (mut client, ids) = (LeaseClient::new(channel), (first..=LEASES).step_by(count));
            if let LeaseStep::Renew = step {
                let requests = futures::stream::iter(ids.clone().map(|id| LeaseKeepAliveRequest { id }));
                let mut answers = client.lease_keep_alive(requests).await?.into_inner();
                for _ in ids {
                    ensure!(answers.message().await?.context("a stream ended")?.ttl > 0, "a lease is gone");
                }
                return Ok(Vec::new());
            }
            for id in ids {
                match step {
                    LeaseStep::Grant => {
                        drop(client.lease_grant(LeaseGrantRequest { id, ttl: TTL_SECONDS }).await?)
                    }
                    _ => drop(client.lease_revoke(LeaseRevokeRequest { id }).await?),
                }
            }
            Ok(Vec::new())
        });
        ordinary::together(clients).await?;
        figures.push((name, "", Spread::from_iter([began.elapsed().as_secs_f64()])));
    }
    Ok(figures)
}

async fn one_prefix(endpoint: &str) -> Result<Figures> {
    load::fill(endpoint, "many/", MILLION).await?;
    let client = &mut Client::connect(endpoint, 1).await?[0];
    let revision = client.revision().await?;
    load::rewrite(endpoint, "many/", 1_000, 10).await?;
    let page =
        RangeRequest { key: "many/".into(), range_end: "many0".into(), limit: 500, ..Default::default() };
    let count = RangeRequest { count_only: true, ..page.clone() };
    let old_page = RangeRequest { revision, ..page.clone() };
    let put = PutRequest { key: "other".into(), ..Default::default() };
    let ops = [Request::RequestPut(put), Request::RequestRange(old_page.clone())];
    let txn =
        TxnRequest { success: ops.map(|op| RequestOp { request: Some(op) }).into(), ..Default::default() };
    Ok(vec![
        ("a million keys under one prefix: count, ms", "", time(client, wire::RANGE, &count).await?),
        ("… a page of 500, ms", "", time(client, wire::RANGE, &page).await?),
        ("… the same, 10,000 changes ago, ms", "", time(client, wire::RANGE, &old_page).await?),
        ("… and inside a transaction that writes, ms", "", time(client, wire::TXN, &txn).await?),
    ])
}

async fn one_key(endpoint: &str) -> Result<Figures> {
    load::fill(endpoint, "one/", 1_000).await?;
    let client = &mut Client::connect(endpoint, 1).await?[0];
    let (revision, began) = (client.revision().await?, Instant::now());
    load::rewrite(endpoint, "one/", 1, MILLION as usize).await?;
    let written = Spread::from_iter([began.elapsed().as_secs_f64()]);
    let first = RangeRequest { key: load::key("one/", 0), revision, ..Default::default() };
    let first = time(client, wire::RANGE, &first).await?;
    let list = RangeRequest { key: "one/".into(), range_end: "one0".into(), ..Default::default() };
    let aged = time(client, wire::RANGE, &list).await?;
    let mut compactor = client.clone();
    let compaction = tokio::spawn(async move { compactor.compact().await });
    let (put, mut puts) = (PutRequest { key: "other".into(), ..Default::default() }, Vec::new());
    while puts.is_empty() || !compaction.is_finished() {
        let began = Instant::now();
        client.call(wire::PUT, put.encode_to_vec().into()).await?;
        puts.push(began.elapsed());
    }
    compaction.await??;
    let longest = puts.iter().max().map(|put| put.as_secs_f64() * 1e3);
    Ok(vec![
        ("a million updates of one key: write them, s", "", written),
        ("… get its first version, ms", "", first),
        ("… list it with 999 neighbours, ms", "", aged),
        ("… the longest put of another key while they are compacted, ms", "", longest.into_iter().collect()),
        ("… the list after their compaction, ms", "", time(client, wire::RANGE, &list).await?),
    ])
}

/// The milliseconds of a few calls, one after the other.
async fn time(client: &mut Client, path: &'static str, request: &impl Message) -> Result<Spread> {
    let mut times = Spread::default();
    for _ in 0..ROUNDS {
        let began = Instant::now();
        client.call(path, request.encode_to_vec().into()).await?;
        times.add(began.elapsed().as_secs_f64() * 1e3);
    }
    Ok(times)
}
