//! Answers about members, endpoints and alarms.

use balsa_wire::etcd::etcdserverpb as pb;
use serde_json::Value;

use super::{Object, header_fields, with_header};
use crate::display::endpoint;

/// A number, or with `--hex` a word.
fn id(id: u64, hex: bool) -> Option<Value> {
    (id != 0).then(|| if hex { format!("{id:x}").into() } else { id.into() })
}

pub(super) fn members(response: &pb::MemberListResponse, hex: bool) -> Object {
    let header = response.header.unwrap_or_default();
    let header = Object::default()
        .omit_empty("cluster_id", id(header.cluster_id, hex))
        .omit_empty("member_id", id(header.member_id, hex))
        .omit_empty("revision", header.revision)
        .omit_empty("raft_term", header.raft_term);
    Object::default()
        .object("header", header)
        .objects("members", response.members.iter().map(|one| member(one, hex)))
}

fn member(member: &pb::Member, hex: bool) -> Object {
    Object::default()
        .omit_empty("ID", id(member.id, hex))
        .omit_empty("name", member.name.as_str())
        .omit_empty("peerURLs", member.peer_ur_ls.as_slice())
        .omit_empty("clientURLs", member.client_ur_ls.as_slice())
        .omit_empty("isLearner", member.is_learner)
}

pub(super) fn added(response: &pb::MemberAddResponse) -> Object {
    with_header(response.header)
        .object("member", response.member.as_ref().map(|one| member(one, false)))
        .objects("members", response.members.iter().map(|one| member(one, false)))
}

pub(super) fn status(status: &endpoint::Status) -> Object {
    let response = &status.response;
    let downgrade = response.downgrade_info.as_ref().map(|info| {
        Object::default()
            .omit_empty("enabled", info.enabled)
            .omit_empty("targetVersion", info.target_version.as_str())
    });
    let fields = with_header(response.header)
        .omit_empty("version", response.version.as_str())
        .omit_empty("dbSize", response.db_size)
        .omit_empty("leader", response.leader)
        .omit_empty("raftIndex", response.raft_index)
        .omit_empty("raftTerm", response.raft_term)
        .omit_empty("raftAppliedIndex", response.raft_applied_index)
        .omit_empty("errors", response.errors.as_slice())
        .omit_empty("dbSizeInUse", response.db_size_in_use)
        .omit_empty("isLearner", response.is_learner)
        .omit_empty("storageVersion", response.storage_version.as_str())
        .omit_empty("dbSizeQuota", response.db_size_quota)
        .object("downgradeInfo", downgrade);
    Object::default().field("Endpoint", &status.endpoint).object("Status", fields)
}

pub(super) fn health(health: &endpoint::Health) -> Object {
    Object::default()
        .field("endpoint", &health.endpoint)
        .field("health", health.error.is_none())
        .field("took", health.took_text())
        .omit_empty("error", health.error.as_deref())
}

pub(super) fn hash(hash: &endpoint::HashKv) -> Object {
    let response = &hash.response;
    let fields = with_header(response.header)
        .omit_empty("hash", response.hash)
        .omit_empty("compact_revision", response.compact_revision)
        .omit_empty("hash_revision", response.hash_revision);
    Object::default().field("Endpoint", &hash.endpoint).object("HashKV", fields)
}

pub(super) fn alarms(response: &pb::AlarmResponse) -> Object {
    let alarm = |alarm: &pb::AlarmMember| {
        Object::default().omit_empty("memberID", alarm.member_id).omit_empty("alarm", alarm.alarm)
    };
    // A server of 3.4 sends none.
    let header = response.header.is_some().then(|| header_fields(response.header));
    Object::default().object("header", header).objects("alarms", response.alarms.iter().map(alarm))
}
