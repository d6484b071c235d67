//! One stream with 100,000 watchers, as a Go client makes it: the time to create, serve and cancel them.

use std::convert::identity;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use balsa_wire::etcd::etcdserverpb::kv_client::KvClient;
use balsa_wire::etcd::etcdserverpb::watch_client::WatchClient;
use balsa_wire::etcd::etcdserverpb::watch_request::RequestUnion;
use balsa_wire::etcd::etcdserverpb::{PutRequest, WatchCancelRequest, WatchCreateRequest, WatchRequest};

use super::socket::channel;
use super::wire::Client;
use super::{Bench, load};
use crate::report::Figures;
use crate::spread::Spread;

const NAME: &str = "100,000 watchers";
const WATCHERS: u64 = 100_000;
const EVENTS: u64 = 200;
const PATIENCE: Duration = Duration::from_secs(60);
const PREFIX: &str = "watched/";
const FIGURES: [&str; 4] = [
    "100,000 watchers, half of them of one range: create all, s",
    "… a new range, a put and its event, ms",
    "… cancel all, s",
    "… 100,000 watchers of one key each catch up on 100,000 changes, s (given up at 60)",
];

pub(super) fn run(bench: &mut Bench) -> Result<()> {
    bench.compare(NAME, |group| bench.runtime.block_on(measure(&group.endpoint(0))))
}

async fn measure(endpoint: &str) -> Result<Figures> {
    let channel = channel(endpoint, identity).await?;
    let (requests, outgoing) = futures::channel::mpsc::unbounded();
    let send = |request| requests.unbounded_send(WatchRequest { request_union: Some(request) });
    let create_from = |number, start_revision| {
        let (key, range_end) = (load::key(PREFIX, number), load::key(PREFIX, number + 1));
        send(RequestUnion::CreateRequest(WatchCreateRequest {
            key,
            range_end,
            start_revision,
            ..Default::default()
        }))
    };
    let create = |number| create_from(number, 0);
    (0..WATCHERS).try_for_each(|number| create(number * (number % 2)))?;
    let began = Instant::now();
    let mut answers = WatchClient::new(channel.clone()).watch(outgoing).await?.into_inner();
    let mut receive = async |count| {
        for _ in 0..count {
            answers.message().await?.context("the stream ended")?;
        }
        anyhow::Ok(())
    };
    receive(WATCHERS).await?;
    let created = began.elapsed().as_secs_f64();

    let (mut kv, began) = (KvClient::new(channel), Instant::now());
    for number in WATCHERS..WATCHERS + EVENTS {
        create(number)?;
        receive(1).await?;
        kv.put(PutRequest { key: load::key(PREFIX, number), ..Default::default() }).await?;
        receive(1).await?;
    }
    let event_ms = began.elapsed().as_secs_f64() * 1e3 / EVENTS as f64;

    let began = Instant::now();
    (0..WATCHERS as i64)
        .try_for_each(|watch_id| send(RequestUnion::CancelRequest(WatchCancelRequest { watch_id })))?;
    receive(WATCHERS).await?;
    let cancelled = began.elapsed().as_secs_f64();

    let first = Client::connect(endpoint, 1).await?[0].revision().await? + 1;
    load::fill(endpoint, PREFIX, WATCHERS).await?;
    let began = Instant::now();
    (0..WATCHERS).try_for_each(|number| create_from(number, first))?;
    // Each watcher is created, and gets one event.
    let caught_up = tokio::time::timeout(PATIENCE, receive(2 * WATCHERS)).await;
    caught_up.unwrap_or(Ok(()))?;
    let figures = FIGURES.into_iter().zip([created, event_ms, cancelled, began.elapsed().as_secs_f64()]);
    Ok(figures.map(|(name, figure)| (name, "", Spread::from_iter([figure]))).collect())
}
