//! `bench stm`: software transactional memory. A transaction reads keys, writes some of them back, and is done again if
//! what it read has changed; a sample is a transaction with all its attempts.

use balsa_wire::etcd::etcdserverpb as pb;
use balsa_wire::etcd::etcdserverpb::compare::{CompareTarget, TargetUnion};
use balsa_wire::etcd::etcdserverpb::kv_client::KvClient;
use balsa_wire::etcd::etcdserverpb::request_op::Request;
use bytes::Bytes;
use tonic::Status;

use super::{Bench, numbered};
use crate::connect::Connection;
use crate::failure::Failure;

#[derive(Debug, clap::Args)]
pub struct Args {
    /// Isolation level: c (read committed), r (repeatable read), s (serializable) or ss (snapshot)
    #[arg(long, default_value = "r")]
    isolation: String,
    /// Number of distinct keys to choose from
    #[arg(long, default_value_t = 1)]
    keys: u64,
    /// Number of transactions to run
    #[arg(long, default_value_t = 10_000)]
    total: u64,
    /// How many keys each transaction uses
    #[arg(long, default_value_t = 1)]
    keys_per_txn: u64,
    /// Share of those keys that each transaction writes, in percent
    #[arg(long, default_value_t = 50)]
    txn_wr_percent: u64,
    /// Size of each value, in bytes
    #[arg(long, default_value_t = 8)]
    val_size: usize,
    /// Start at most this many transactions per second; 0 means no limit
    #[arg(long, default_value_t = 0)]
    rate: u64,
}

/// What makes a transaction start again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Isolation {
    /// Nothing.
    ReadCommitted,
    /// A key that was read has changed.
    RepeatableReads,
    /// Likewise, and all reads are of one revision.
    Serializable,
    /// Likewise, and nobody else has written what is written: here that is always among what was read.
    SerializableSnapshot,
}

#[derive(Debug, Clone, Copy)]
struct Shape {
    isolation: Isolation,
    keys: u64,
    keys_per_txn: u64,
    writes: u64,
    value_bytes: usize,
}

pub async fn run(bench: &Bench<'_>, args: Args) -> Result<(), Failure> {
    let isolation = match args.isolation.as_str() {
        "c" => Isolation::ReadCommitted,
        "r" => Isolation::RepeatableReads,
        "s" => Isolation::Serializable,
        "ss" => Isolation::SerializableSnapshot,
        other => {
            return Err(Failure::bad_args(format!(
                "the isolation {other:?} is not known; use c, r, s or ss"
            )));
        }
    };
    if args.txn_wr_percent > 100 || args.keys_per_txn > args.keys {
        let text = "--txn-wr-percent is at most 100, and --keys-per-txn at most --keys";
        return Err(Failure::bad_args(text));
    }
    let shape = Shape {
        isolation,
        keys: args.keys,
        keys_per_txn: args.keys_per_txn,
        writes: (args.keys_per_txn * args.txn_wr_percent).div_ceil(100),
        value_bytes: args.val_size,
    };
    let report = bench.load_kv("stm", args.total, args.rate, move |kv, _| transaction(kv, shape)).await;
    bench.tell(&report)
}

async fn transaction(mut kv: KvClient<Connection>, shape: Shape) -> Result<(), Status> {
    let start = rand::random_range(0..shape.keys);
    let keys: Vec<Bytes> = (0..shape.keys_per_txn).map(|at| numbered((start + at) % shape.keys, 8)).collect();
    loop {
        let seen = read(&mut kv, &keys, shape.isolation).await?;
        let puts = keys.iter().take(shape.writes as usize).map(|key| pb::RequestOp {
            request: Some(Request::RequestPut(pb::PutRequest {
                key: key.clone(),
                value: vec![b'v'; shape.value_bytes].into(),
                ..pb::PutRequest::default()
            })),
        });
        let compare = if shape.isolation == Isolation::ReadCommitted { Vec::new() } else { seen };
        let request = pb::TxnRequest { compare, success: puts.collect(), failure: Vec::new() };
        if kv.txn(request).await?.into_inner().succeeded {
            return Ok(());
        }
    }
}

/// That each key is still as it was read.
async fn read(
    kv: &mut KvClient<Connection>,
    keys: &[Bytes],
    isolation: Isolation,
) -> Result<Vec<pb::Compare>, Status> {
    let one_revision = matches!(isolation, Isolation::Serializable | Isolation::SerializableSnapshot);
    let mut revision = 0;
    let mut unchanged = Vec::new();
    for key in keys {
        let request = pb::RangeRequest { key: key.clone(), revision, ..pb::RangeRequest::default() };
        let answer = kv.range(request).await?.into_inner();
        let now = answer.header.as_ref().map_or(0, |header| header.revision);
        if one_revision && revision == 0 {
            revision = now;
        }
        let modified = answer.kvs.first().map_or(0, |kv| kv.mod_revision);
        unchanged.push(same(key, modified));
    }
    Ok(unchanged)
}

fn same(key: &Bytes, modified: i64) -> pb::Compare {
    pb::Compare {
        target: CompareTarget::Mod as i32,
        key: key.clone(),
        target_union: Some(TargetUnion::ModRevision(modified)),
        ..pb::Compare::default()
    }
}
