//! Refuses to delete a range whose copy in the archive would not fit on this member's disk.
//!
//! Once the command is committed, every member must archive it, and one without room could not start again.

use balsa_wire::archive::{Keep, Policy};
use balsa_wire::etcd::etcdserverpb::request_op::Request;
use balsa_wire::etcd::etcdserverpb::{DeleteRangeRequest, RangeRequest, TxnRequest};
use balsa_wire::store::command::Op;
use tonic::Status;

use crate::archive::policy;
use crate::backend::Column;
use crate::error::Error;
use crate::host;
use crate::key_range::successor;
use crate::limits::{ARCHIVE_BATCH_BYTES, WRITE_HEADROOM_BYTES};
use crate::mvcc::Mvcc;

/// Values that are in memory at a time while they are counted.
const PAGE_KEYS: i64 = 16;

pub async fn admit(mvcc: &Mvcc, op: &Op) -> Result<(), Status> {
    let mut ranges = Vec::new();
    match op {
        Op::DeleteRange(delete) => add_range(delete, &mut ranges),
        Op::Txn(txn) => add_ranges(txn, &mut ranges),
        _ => {}
    }
    if ranges.is_empty() {
        return Ok(());
    }
    let policy = mvcc.watch_archive_policy().borrow().clone();
    if policy.rules.is_empty() {
        return Ok(());
    }
    let Some(disk) = mvcc.version().backend.disk_usage() else { return Ok(()) };
    // RocksDB rewrites the new tables while the deletion goes on. A small deletion is the way out of a full disk.
    let room = (disk.free_bytes.saturating_sub(WRITE_HEADROOM_BYTES) / 2).max(ARCHIVE_BATCH_BYTES as u64);
    if disk.column_bytes[Column::Kv as usize] <= room {
        return Ok(());
    }
    let mvcc = mvcc.clone();
    if host::spawn_blocking(move || fits(&mvcc, &policy, ranges, room))
        .await
        .map_err(|_| Error::Stopped)??
    {
        return Ok(());
    }
    Err(Status::resource_exhausted(format!(
        "no space to archive the deleted values: delete at most {} MiB at a time, or free some of this member's disk",
        room >> 20
    )))
}

/// A single key needs no more room than a put.
fn add_range(delete: &DeleteRangeRequest, ranges: &mut Vec<RangeRequest>) {
    if !delete.range_end.is_empty() {
        let DeleteRangeRequest { key, range_end, .. } = delete.clone();
        ranges.push(RangeRequest { key, range_end, limit: PAGE_KEYS, ..RangeRequest::default() });
    }
}

fn add_ranges(txn: &TxnRequest, ranges: &mut Vec<RangeRequest>) {
    for op in txn.success.iter().chain(&txn.failure) {
        match &op.request {
            Some(Request::RequestDeleteRange(delete)) => add_range(delete, ranges),
            Some(Request::RequestTxn(inner)) => add_ranges(inner, ranges),
            _ => {}
        }
    }
}

fn fits(mvcc: &Mvcc, policy: &Policy, mut ranges: Vec<RangeRequest>, room: u64) -> Result<bool, Error> {
    let mut bytes = 0;
    while let Some(range) = ranges.pop().filter(|_| bytes <= room) {
        let page = mvcc.range(&range)?;
        let kept = page.kvs.iter().filter(|kv| policy::kept(policy, &kv.key).0 == Keep::Versions);
        bytes += kept.map(|kv| (kv.key.len() + kv.value.len()) as u64).sum::<u64>();
        if let Some(last) = page.kvs.last().filter(|_| page.more) {
            ranges.push(RangeRequest { key: successor(&last.key).into(), ..range });
        }
    }
    Ok(bytes <= room)
}
