//! Reads what a member holds at the end of a run.

use std::time::Duration;

use anyhow::{Context, Result};
use balsa_chaos_engine::history::FinalState;
use balsa_chaos_engine::history::key_space::KeySpace;
use balsa_wire::etcd::etcdserverpb::kv_client::KvClient;
use balsa_wire::etcd::etcdserverpb::maintenance_client::MaintenanceClient;
use balsa_wire::etcd::etcdserverpb::{HashKvRequest, RangeRequest};

use crate::client::MemberEndpoint;
use crate::wire;

const READ_TIMEOUT: Duration = Duration::from_secs(20);
/// All keys of a run in one answer.
const ANSWER_MAX_BYTES: usize = 256 << 20;

/// All keys at `revision`, or at the newest if it is 0.
pub async fn read_all(endpoint: MemberEndpoint, space: KeySpace, revision: i64) -> Result<FinalState> {
    let channel = endpoint.connect(READ_TIMEOUT).await?;
    let mut kv = KvClient::new(channel.clone()).max_decoding_message_size(ANSWER_MAX_BYTES);
    let (key, range_end) = wire::bounds(&space.prefix);
    let everything =
        RangeRequest { key: key.into(), range_end: range_end.into(), revision, ..RangeRequest::default() };
    let answer = tokio::time::timeout(READ_TIMEOUT, kv.range(everything)).await.context("no answer")?;
    let answer = answer.context("read all keys")?.into_inner();
    let newest = answer.header.map_or(0, |header| header.revision);
    let revision = if revision == 0 { newest } else { revision };
    let hash = MaintenanceClient::new(channel).hash_kv(HashKvRequest { revision }).await;
    let hash = hash.ok().map(|hash| hash.into_inner());
    let mut kvs = Vec::from_iter(answer.kvs.into_iter().map(wire::kv));
    space.strip_all(&mut kvs);
    Ok(FinalState {
        member: endpoint.name,
        revision,
        kvs,
        compact_revision: hash.as_ref().map_or(0, |hash| hash.compact_revision),
        hash: hash.map(|hash| hash.hash),
    })
}
