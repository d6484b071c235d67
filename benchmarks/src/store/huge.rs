//! What many bytes cost: a restart with 10 GiB of data, and the memory that a list of 1 GiB takes.
//!
//! One member each, since three would want thrice the disk. The list is streamed by whoever can (RangeStream, of etcd 3.7);
//! a stock etcd before that answers it in one message.

use std::convert::identity;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use balsa_lab::usage;
use balsa_wire::etcd::etcdserverpb::kv_client::KvClient;
use balsa_wire::etcd::etcdserverpb::{RangeRequest, RangeResponse};
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use tokio::runtime::Runtime;
use tonic::Code;

use super::group::Group;
use super::socket::channel;
use super::wire::{self, Client};
use super::{Bench, Options, load};
use crate::report::{Figures, Report};
use crate::spread::Spread;

const VALUE_BYTES: usize = 64 << 10;
const KEYS: u64 = (10 << 30) / VALUE_BYTES as u64;
/// Of 1 GiB.
const LISTED_KEYS: u64 = (1 << 30) / VALUE_BYTES as u64;
const NAME: &str = "10 GiB";

pub fn run(options: &Options, dir: &Path, runtime: &Runtime, report: &mut Report) -> Result<()> {
    Bench { options, dir, runtime, report }.compare(NAME, |group| one(group, runtime))
}

fn one(group: &mut Group, runtime: &Runtime) -> Result<Figures> {
    let endpoint = group.leader_endpoint(runtime)?;
    // Bytes that cannot be compressed, since the disk is what is to be filled.
    let mut value = vec![0; VALUE_BYTES];
    StdRng::seed_from_u64(1).fill_bytes(&mut value);
    runtime.block_on(load::fill_with(&endpoint, "list/", KEYS, value.into()))?;
    let restart = group.restarts(0, runtime)?;
    let pid = group.pid(0);
    let before = usage::resident_mib(pid);
    usage::forget_peak(pid)?;
    runtime.block_on(async { if stream(&endpoint).await? { Ok(()) } else { list(&endpoint).await } })?;
    let memory = Spread::from_iter([usage::peak_mib(pid) - before]);
    Ok(vec![
        ("restart to serving with 10 GiB in 163,840 keys, s", "< 2 s", restart),
        ("memory over idle for a list of 1 GiB, MiB", "< 64 MiB", memory),
    ])
}

fn listed() -> RangeRequest {
    RangeRequest {
        key: load::key("list/", 0),
        range_end: load::key("list/", LISTED_KEYS),
        ..RangeRequest::default()
    }
}

/// False: the server cannot.
async fn stream(endpoint: &str) -> Result<bool> {
    let client = KvClient::new(channel(endpoint, identity).await?);
    let parts = client.max_decoding_message_size(usize::MAX).range_stream(listed()).await;
    if parts.as_ref().is_err_and(|status| status.code() == Code::Unimplemented) {
        return Ok(false);
    }
    let mut parts = parts.context("ask for the list")?.into_inner();
    let mut keys = 0;
    while let Some(part) = parts.message().await.context("receive the list")? {
        keys += part.range_response.map_or(0, |part| part.kvs.len() as u64);
    }
    ensure!(keys == LISTED_KEYS, "the list has {keys} keys");
    Ok(true)
}

async fn list(endpoint: &str) -> Result<()> {
    let mut clients = Client::connect(endpoint, 1).await?;
    let answer: RangeResponse = clients[0].ask(wire::RANGE, &listed()).await?;
    ensure!(answer.kvs.len() as u64 == LISTED_KEYS, "the list has {} keys", answer.kvs.len());
    Ok(())
}
