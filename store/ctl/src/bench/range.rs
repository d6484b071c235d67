//! `bench range`: one key or a range of them, whole, in pages, or as a stream.

use balsa_wire::etcd::etcdserverpb::RangeRequest;
use balsa_wire::etcd::etcdserverpb::kv_client::KvClient;
use tonic::Status;

use super::Bench;
use crate::connect::Connection;
use crate::failure::Failure;
use crate::get::{Spread, keys};

#[derive(Debug, clap::Args)]
pub struct Args {
    /// A key, optionally followed by the exclusive end of a range
    #[arg(value_name = "KEY [END-RANGE]")]
    words: Vec<String>,
    /// Send at most this many requests per second; 0 means no limit
    #[arg(long, default_value_t = 0)]
    rate: u64,
    /// Number of reads to send
    #[arg(long, default_value_t = 10_000)]
    total: u64,
    /// Read consistency: l (linearizable) or s (serializable, which may be stale)
    #[arg(long, default_value = "l")]
    consistency: String,
    /// Return at most this many keys; 0 means no limit
    #[arg(long, default_value_t = 0)]
    limit: i64,
    /// Request only the number of keys
    #[arg(long)]
    count_only: bool,
    /// Request keys without their values
    #[arg(long)]
    keys_only: bool,
    /// Read all keys that start with the given key
    #[arg(long)]
    prefix: bool,
    /// Stream the result in chunks (Balsa or etcd 3.7)
    #[arg(long)]
    stream: bool,
    /// Read the whole range in pages of --limit keys, and count that as one request
    #[arg(long)]
    paginate: bool,
}

pub async fn run(bench: &Bench<'_>, args: Args) -> Result<(), Failure> {
    if args.paginate && (args.limit <= 0 || args.stream) {
        return Err(Failure::bad_args("--paginate needs a --limit above 0, and goes without --stream"));
    }
    let usage = "bench range needs a key and an optional end of the range";
    let (key, range_end) = keys(&args.words, Spread { prefix: args.prefix, from_key: false }, usage)?;
    let request = RangeRequest {
        key: key.into(),
        range_end: range_end.into(),
        limit: args.limit,
        serializable: is_serializable(&args.consistency)?,
        count_only: args.count_only,
        keys_only: args.keys_only,
        ..RangeRequest::default()
    };
    let how = How { stream: args.stream, paginate: args.paginate };
    let report =
        bench.load_kv("range", args.total, args.rate, move |kv, _| ask(kv, request.clone(), how)).await;
    bench.tell(&report)
}

#[derive(Debug, Clone, Copy)]
struct How {
    stream: bool,
    paginate: bool,
}

async fn ask(mut kv: KvClient<Connection>, mut request: RangeRequest, how: How) -> Result<(), Status> {
    if how.stream {
        let mut chunks = kv.range_stream(request).await?.into_inner();
        while chunks.message().await?.is_some() {}
        return Ok(());
    }
    loop {
        let page = kv.range(request.clone()).await?.into_inner();
        let Some(last) = page.kvs.last().filter(|_| how.paginate && page.more) else { return Ok(()) };
        request.key = [&last.key[..], &[0]].concat().into();
        // All pages are of one moment.
        request.revision = page.header.as_ref().map_or(0, |header| header.revision).max(request.revision);
    }
}

pub fn is_serializable(consistency: &str) -> Result<bool, Failure> {
    match consistency {
        "l" => Ok(false),
        "s" => Ok(true),
        other => Err(Failure::bad_args(format!("the consistency {other:?} is not known; use l or s"))),
    }
}
