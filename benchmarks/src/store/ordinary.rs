//! The loads of the small state through tonic, as users have it: a task for each client, and every answer decoded.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use balsa_wire::etcd::etcdserverpb::lease_client::LeaseClient;
use balsa_wire::etcd::etcdserverpb::watch_client::WatchClient;
use balsa_wire::etcd::etcdserverpb::{LeaseGrantRequest, LeaseKeepAliveRequest, PutResponse, RangeResponse};
use bytes::Buf;
use futures::future::try_join_all;
use prost::Message;

use super::keep_alive::TTL_SECONDS;
use super::load::{Caller, Operation};
use super::wire::{self, Client};
use crate::sample::Sample;

const WATCHERS: usize = 200;
const EVENTS: usize = 500;

/// Runs the clients side by side. Each returns the latencies of its operations.
pub async fn together<F>(clients: impl IntoIterator<Item = F>) -> Result<Sample>
where
    F: Future<Output = Result<Vec<Duration>>> + Send + 'static,
{
    let started = Instant::now();
    let latencies = try_join_all(clients.into_iter().map(tokio::spawn)).await?;
    let took = started.elapsed();
    Ok(Sample::of(latencies.into_iter().collect::<Result<Vec<_>>>()?.concat(), took))
}

pub async fn requests(
    endpoint: &str,
    operation: Operation,
    clients: usize,
    round: Duration,
) -> Result<Sample> {
    requests_of(Client::connect(endpoint, clients).await?, operation, round).await
}

/// The answer to the first call of an operation.
pub async fn first_answer(endpoint: &str, operation: Operation) -> Result<bytes::Bytes> {
    let mut caller = Caller::new(operation, &Arc::default(), Instant::now() + Duration::from_secs(60));
    let (path, message) = caller.begin().context("begin an operation")?;
    Client::connect(endpoint, 1).await?[0].call(path, message.into()).await
}

pub async fn compressed_puts(endpoint: &str, clients: usize, round: Duration) -> Result<Sample> {
    let clients = Client::connect(endpoint, clients).await?.into_iter().map(Client::with_gzip).collect();
    requests_of(clients, Operation::Put, round).await
}

async fn requests_of(clients: Vec<Client>, operation: Operation, round: Duration) -> Result<Sample> {
    let (next, deadline) = (Arc::default(), Instant::now() + round);
    together(
        clients.into_iter().map(|client| ask(client, Caller::new(operation, &next, deadline), operation)),
    )
    .await
}

async fn ask(mut client: Client, mut caller: Caller, operation: Operation) -> Result<Vec<Duration>> {
    let (mut latencies, mut call) = (Vec::new(), caller.begin());
    while let Some((path, message)) = call {
        let answer = client.call(path, message.into()).await?;
        call = caller.take(&answer)?;
        match operation {
            // The caller has decoded these.
            Operation::Update => {}
            Operation::Put => drop(PutResponse::decode(answer)?),
            _ => drop(RangeResponse::decode(answer)?),
        }
        if call.is_none() {
            latencies.push(caller.asked.elapsed());
            call = caller.begin();
        }
    }
    Ok(latencies)
}

/// Each watcher has a stream of its own, and gets every event.
pub async fn fan_out(endpoint: &str, prev_kv: bool) -> Result<Sample> {
    let (epoch, mut listeners) = (Instant::now(), Vec::new());
    for channel in wire::channels(endpoint, WATCHERS).await? {
        let (requests, outgoing) = futures::channel::mpsc::unbounded();
        requests.unbounded_send(super::fan_out::watch_request(prev_kv))?;
        let mut answers = WatchClient::new(channel).watch(outgoing).await?.into_inner();
        answers.message().await?;
        listeners.push(async move {
            let mut latencies = Vec::with_capacity(EVENTS);
            while latencies.len() < EVENTS {
                let answer = answers.message().await?.context("a stream ended")?;
                let now = epoch.elapsed();
                for event in answer.events {
                    let sent = event.kv.context("an event has no key")?.value.try_get_u64()?;
                    latencies.push(now.saturating_sub(Duration::from_nanos(sent)));
                }
            }
            // A stream whose requests never end stays open, and its watcher would slow the later rounds.
            drop(requests);
            Ok(latencies)
        });
    }
    Ok(tokio::try_join!(together(listeners), super::fan_out::write(endpoint, EVENTS, epoch))?.0)
}

pub async fn keep_alive(endpoint: &str, streams: usize, round: Duration) -> Result<Sample> {
    let mut clients = Vec::new();
    for channel in wire::channels(endpoint, streams).await? {
        let mut leases = LeaseClient::new(channel);
        let id = leases.lease_grant(LeaseGrantRequest { ttl: TTL_SECONDS, id: 0 }).await?.into_inner().id;
        clients.push(async move {
            let (started, mut latencies) = (Instant::now(), Vec::new());
            let (requests, outgoing) = futures::channel::mpsc::unbounded();
            // Stock etcd sends its headers only with the first answer.
            requests.unbounded_send(LeaseKeepAliveRequest { id })?;
            let mut answers = leases.lease_keep_alive(outgoing).await?.into_inner();
            while started.elapsed() < round {
                let asked = Instant::now();
                answers.message().await?.context("a stream ended")?;
                latencies.push(asked.elapsed());
                requests.unbounded_send(LeaseKeepAliveRequest { id })?;
            }
            Ok(latencies)
        });
    }
    together(clients).await
}
