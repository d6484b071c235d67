//! `bench txn-put` and `bench txn-mixed`: the same work as puts and ranges, inside transactions.

use balsa_wire::etcd::etcdserverpb as pb;
use balsa_wire::etcd::etcdserverpb::request_op::Request;

use super::{Bench, Keys, range};
use crate::failure::Failure;

#[derive(Debug, clap::Args)]
pub struct PutArgs {
    /// Size of each key, in bytes
    #[arg(long, default_value_t = 8)]
    key_size: usize,
    /// Size of each value, in bytes
    #[arg(long, default_value_t = 8)]
    val_size: usize,
    /// How many writes each transaction contains
    #[arg(long, default_value_t = 1)]
    txn_ops: u64,
    /// Start at most this many transactions per second; 0 means no limit
    #[arg(long, default_value_t = 0)]
    rate: u64,
    /// Number of transactions to run
    #[arg(long, default_value_t = 10_000)]
    total: u64,
    /// Number of distinct keys to choose from
    #[arg(long, default_value_t = 1)]
    key_space_size: u64,
}

#[derive(Debug, clap::Args)]
pub struct MixedArgs {
    /// The key to read, optionally followed by the exclusive end of a range. Default: the keys that are written
    #[arg(value_name = "KEY [END-RANGE]")]
    words: Vec<String>,
    /// Size of each key, in bytes
    #[arg(long, default_value_t = 8)]
    key_size: usize,
    /// Size of each value, in bytes
    #[arg(long, default_value_t = 8)]
    val_size: usize,
    /// Start at most this many transactions per second; 0 means no limit
    #[arg(long, default_value_t = 0)]
    rate: u64,
    /// Number of transactions to run
    #[arg(long, default_value_t = 10_000)]
    total: u64,
    /// Number of distinct keys to choose from
    #[arg(long, default_value_t = 1)]
    key_space_size: u64,
    /// Read consistency: l (linearizable) or s (serializable, which may be stale)
    #[arg(long, default_value = "l")]
    consistency: String,
    /// Return at most this many keys; 0 means no limit
    #[arg(long, default_value_t = 1_000)]
    limit: i64,
    /// Number of reads for each write
    #[arg(long, default_value_t = 1.0)]
    rw_ratio: f64,
}

pub async fn run_put(bench: &Bench<'_>, args: PutArgs) -> Result<(), Failure> {
    if args.txn_ops > args.key_space_size {
        let text = format!(
            "--txn-ops {} needs as many different keys: raise --key-space-size {}",
            args.txn_ops, args.key_space_size
        );
        return Err(Failure::bad_args(text));
    }
    let keys = Keys { bytes: args.key_size, space: args.key_space_size, sequential: true };
    let (ops, value_bytes) = (args.txn_ops, args.val_size);
    let load = bench.load_kv("txn-put", args.total, args.rate, move |mut kv, number| {
        let puts = (0..ops).map(|op| Request::RequestPut(keys.put(number * ops + op, value_bytes)));
        let request = txn(puts.collect());
        async move { kv.txn(request).await.map(drop) }
    });
    bench.tell(&load.await)
}

pub async fn run_mixed(bench: &Bench<'_>, args: MixedArgs) -> Result<(), Failure> {
    let serializable = range::is_serializable(&args.consistency)?;
    let keys = Keys { bytes: args.key_size, space: args.key_space_size, sequential: false };
    let reads = args.rw_ratio / (1.0 + args.rw_ratio);
    let (value_bytes, limit) = (args.val_size, args.limit);
    let load = bench.load_kv("txn-mixed", args.total, args.rate, move |mut kv, number| {
        let op = if rand::random::<f64>() < reads {
            let key = args.words.first().map_or_else(|| keys.key(number), |key| key.clone().into());
            let range_end = args.words.get(1).cloned().unwrap_or_default().into();
            Request::RequestRange(pb::RangeRequest {
                key,
                range_end,
                limit,
                serializable,
                ..pb::RangeRequest::default()
            })
        } else {
            Request::RequestPut(keys.put(number, value_bytes))
        };
        let request = txn(vec![op]);
        async move { kv.txn(request).await.map(drop) }
    });
    bench.tell(&load.await)
}

fn txn(ops: Vec<Request>) -> pb::TxnRequest {
    let success = ops.into_iter().map(|op| pb::RequestOp { request: Some(op) }).collect();
    pb::TxnRequest { success, ..pb::TxnRequest::default() }
}
