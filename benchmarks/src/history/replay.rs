//! Fills the archive by writing the pods' last two versions in turn straight into the store. The API server would take an hour for that.

use anyhow::{Context, Result};
use balsa_wire::ORIGIN_METADATA;
use balsa_wire::archive::archive_client::ArchiveClient;
use balsa_wire::archive::{Change, ChangesRequest};
use balsa_wire::etcd::etcdserverpb::kv_client::KvClient;
use balsa_wire::etcd::etcdserverpb::request_op::Request as Op;
use balsa_wire::etcd::etcdserverpb::{CompactionRequest, PutRequest, RequestOp, TxnRequest};
use prost::Message;
use tonic::Request;
use tonic::metadata::MetadataValue;
use tonic::transport::{Channel, Endpoint};

use super::PODS;

const PUTS_PER_TXN: usize = 100;
/// The versions between two compactions must fit into the quota. Each is awaited, or they would fall behind.
const ROUNDS_PER_COMPACTION: usize = 20;

/// Ends with a compaction.
pub async fn write(endpoint: String, changes: usize) -> Result<()> {
    let channel = Endpoint::from_shared(endpoint)?.connect().await?;
    let (last, mut kv) = (last_changes(channel.clone()).await?, KvClient::new(channel));
    for (round, left) in (0..changes / PODS).rev().enumerate() {
        let mut revision = 0;
        for some in last.chunks(PUTS_PER_TXN) {
            let response = kv.txn(transaction(some, round)).await?.into_inner();
            revision = response.header.context("read the revision")?.revision;
        }
        if left.is_multiple_of(ROUNDS_PER_COMPACTION) {
            kv.compact(CompactionRequest { revision, physical: true }).await?;
        }
    }
    Ok(())
}

async fn last_changes(channel: Channel) -> Result<Vec<Change>> {
    let (mut archive, mut last) = (ArchiveClient::new(channel), Vec::new());
    for number in 0..PODS {
        let key = format!("/registry/pods/default/web-{number}").into();
        let request = ChangesRequest { key, limit: 1, with_values: true, ..Default::default() };
        last.push(archive.changes(request).await?.into_inner().changes.pop().context("find a pod's change")?);
    }
    Ok(last)
}

fn transaction(changes: &[Change], round: usize) -> Request<TxnRequest> {
    let versions = changes
        .iter()
        .flat_map(|change| if round.is_multiple_of(2) { &change.before } else { &change.after });
    let puts =
        versions.map(|kv| PutRequest { key: kv.key.clone(), value: kv.value.clone(), ..Default::default() });
    let success = puts.map(|put| RequestOp { request: Some(Op::RequestPut(put)) }).collect();
    let mut request = Request::new(TxnRequest { success, ..Default::default() });
    let origin = changes[0].origin.clone().unwrap_or_default().encode_to_vec();
    request.metadata_mut().insert_bin(ORIGIN_METADATA, MetadataValue::from_bytes(&origin));
    request
}
