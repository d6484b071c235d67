//! Keeps a large deletion from filling this member's disk with its copy in the archive.
//!
//! Once the command is committed, every member must apply it, and one without room could not start again. So a member on a tight
//! disk reports its room, and apply drops the history rather than exceed it. Before cluster version 3, a member can only refuse
//! the deletions that it receives itself.

use balsa_wire::archive::{Keep, Policy};
use balsa_wire::etcd::etcdserverpb::request_op::Request;
use balsa_wire::etcd::etcdserverpb::{DeleteRangeRequest, RangeRequest, TxnRequest};
use balsa_wire::store::command::Op;
use tonic::Status;

use crate::archive::policy;
use crate::archive::room::Rooms;
use crate::auth::Caller;
use crate::backend::Column;
use crate::cluster::level::COMMAND_MESSAGE;
use crate::context::MemberContext;
use crate::error::Error;
use crate::host;
use crate::key_range::successor;
use crate::limits::{ARCHIVE_BATCH_BYTES, WRITE_HEADROOM_BYTES};
use crate::mvcc::Mvcc;
use crate::protocol::ArchiveRoom;
use crate::protocol::command::Action;

/// Values that are in memory at a time while they are counted.
const PAGE_KEYS: i64 = 16;

/// The bytes that one command may archive, and the bytes of all values.
fn room_and_values(mvcc: &Mvcc) -> Option<(u64, u64)> {
    let disk = mvcc.version().backend.disk_usage()?;
    // RocksDB rewrites the new tables while the deletion goes on. A small deletion is the way out of a full disk.
    let room = (disk.free_bytes.saturating_sub(WRITE_HEADROOM_BYTES) / 2).max(ARCHIVE_BATCH_BYTES as u64);
    Some((room, disk.column_bytes[Column::Kv as usize]))
}

/// Tells the cluster this member's room, if that has changed much.
pub async fn report(context: &MemberContext) -> Result<(), Error> {
    let MemberContext { mvcc, consensus, member_id, .. } = context;
    let Some((room, values)) = room_and_values(mvcc).filter(|_| mvcc.members().level() >= COMMAND_MESSAGE)
    else {
        return Ok(());
    };
    let reported = mvcc.version().backend.read(Rooms::load).map_err(|_| Error::Corrupt)?.of(*member_id);
    // The margins let the disk fill for a while before the next report is needed.
    let bytes = match reported {
        Some(reported) if (reported..2 * reported).contains(&room) => Some(reported),
        Some(_) | None => (2 * values > room).then_some(room / 4 * 3),
    };
    if bytes == reported {
        return Ok(());
    }
    consensus
        .propose_action(Caller::Server, Action::ArchiveRoom(ArchiveRoom { member_id: *member_id, bytes }))
        .await
}

pub async fn admit(context: &MemberContext, op: &Op) -> Result<(), Status> {
    let mvcc = &context.mvcc;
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
    if mvcc.members().level() >= COMMAND_MESSAGE {
        return Ok(Box::pin(report(context)).await?);
    }
    let Some((room, _)) = room_and_values(mvcc).filter(|(room, values)| values > room) else { return Ok(()) };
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
