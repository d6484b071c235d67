//! `bench watch-latency`: from the start of a put until its event is with every watcher.

use std::time::{Duration, Instant};

use balsa_wire::etcd::etcdserverpb as pb;
use bytes::Bytes;
use tonic::Status;

use super::watchers::{self, WatchStream};
use super::{Bench, numbered};
use crate::failure::Failure;
use crate::progress::Progress;
use crate::report::Report;
use crate::{connect, say};

#[derive(Debug, clap::Args)]
pub struct Args {
    /// Number of watch streams to open
    #[arg(long, default_value_t = 10)]
    streams: usize,
    /// Number of watchers on each stream
    #[arg(long, default_value_t = 10)]
    watchers_per_stream: usize,
    /// Include the previous value in each event
    #[arg(long)]
    prevkv: bool,
    /// Number of writes to send
    #[arg(long, default_value_t = 10_000)]
    put_total: u64,
    /// Send at most this many requests per second; 0 means no limit
    #[arg(long, default_value_t = 100)]
    put_rate: u64,
    /// Size of each key, in bytes
    #[arg(long, default_value_t = 256)]
    key_size: usize,
    /// Size of each value, in bytes
    #[arg(long, default_value_t = 32)]
    val_size: usize,
}

pub async fn run(bench: &Bench<'_>, args: Args) -> Result<(), Failure> {
    let key = numbered(rand::random(), args.key_size);
    let mut streams = watchers::open(bench, args.streams);
    for stream in &mut streams {
        for _ in 0..args.watchers_per_stream {
            let request = pb::WatchCreateRequest {
                key: key.clone(),
                prev_kv: args.prevkv,
                ..pb::WatchCreateRequest::default()
            };
            stream.create(request).await?;
        }
    }
    let (puts, events) = measure(bench, &mut streams, &args, key).await?;
    say("\nPut summary:\n")?;
    bench.tell(&puts)?;
    say("\nWatch events summary:\n")?;
    bench.tell(&events)
}

/// One put at a time, at the rate: the next waits until the last event of the one before is there.
async fn measure(
    bench: &Bench<'_>,
    streams: &mut [WatchStream],
    args: &Args,
    key: Bytes,
) -> Result<(Report, Report), Failure> {
    let mut kv = connect::kv(bench.flags, bench.connections[0].clone());
    let progress = Progress::new("put", args.put_total);
    let value = Bytes::from(vec![b'v'; args.val_size]);
    let (mut puts, mut events) = (Report::default(), Report::default());
    let began = Instant::now();
    for number in 0..args.put_total {
        if args.put_rate > 0 {
            let due = Duration::from_secs_f64(number as f64 / args.put_rate as f64);
            tokio::time::sleep_until((began + due).into()).await;
        }
        let started = began.elapsed();
        let request = pb::PutRequest { key: key.clone(), value: value.clone(), ..pb::PutRequest::default() };
        let put = async {
            let outcome = kv.put(request).await.map(drop);
            (outcome, began.elapsed() - started)
        };
        let arrivals = streams.iter_mut().map(|stream| arrive(stream, args.watchers_per_stream, began));
        let ((outcome, took), arrivals) = futures::join!(put, futures::future::join_all(arrivals));
        outcome.clone()?;
        puts.record(started, took, outcome);
        for arrived in arrivals {
            for at in arrived? {
                events.record(started, at.saturating_sub(started), Ok(()));
            }
        }
        progress.add(1);
    }
    puts.total = began.elapsed();
    events.total = puts.total;
    Ok((puts, events))
}

/// When each watcher's event came.
async fn arrive(stream: &mut WatchStream, watchers: usize, began: Instant) -> Result<Vec<Duration>, Status> {
    let mut arrived = Vec::with_capacity(watchers);
    while arrived.len() < watchers {
        let events = stream.next().await?.events.len();
        arrived.extend(std::iter::repeat_n(began.elapsed(), events));
    }
    Ok(arrived)
}
