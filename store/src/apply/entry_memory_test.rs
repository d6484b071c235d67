//! What outlives a raft entry shares no memory with it: one small key would hold megabytes.

use std::sync::Arc;

use balsa_wire::etcd::authpb::Permission;
use balsa_wire::etcd::etcdserverpb as pb;
use balsa_wire::etcd::etcdserverpb::request_op::Request;
use balsa_wire::etcd::etcdserverpb::watch_request::RequestUnion;
use balsa_wire::store::{Command, CommandBatch, MemberAdd, MemberAttributes, MemberRecord, command::Op};
use bytes::Bytes;
use prost::Message;

use super::{Applier, ApplyOptions};
use crate::backend::MemoryBackend;
use crate::watch::StreamOptions;

/// One of everything that leaves something in memory.
fn ops() -> Vec<Op> {
    let put = |key: &'static str, lease| pb::PutRequest {
        key: Bytes::from_static(key.as_bytes()),
        value: "value".into(),
        lease,
        ..pb::PutRequest::default()
    };
    let requests = [
        Request::RequestPut(put("in a transaction", 7)),
        Request::RequestDeleteRange(pb::DeleteRangeRequest {
            key: "gone".into(),
            ..pb::DeleteRangeRequest::default()
        }),
    ];
    let success = requests.map(|request| pb::RequestOp { request: Some(request) }).into();
    let permission = Permission { perm_type: 2, key: "from".into(), range_end: "to".into() };
    let member = MemberRecord { member_id: 5, peer_urls: vec!["http://a:1".into()], ..Default::default() };
    vec![
        Op::LeaseGrant(pb::LeaseGrantRequest { id: 7, ttl: 60 }),
        Op::Put(put("leased", 7)),
        Op::Put(put("gone", 0)),
        Op::Txn(pb::TxnRequest { success, ..pb::TxnRequest::default() }),
        Op::MemberAdd(MemberAdd { member: Some(member), max_learners: 0 }),
        Op::MemberAttributes(MemberAttributes {
            member_id: 5,
            name: "m".into(),
            client_urls: vec!["http://a:2".into()],
            level: 1,
        }),
        Op::UserAdd(pb::AuthUserAddRequest {
            name: "u".into(),
            hashed_password: "aGFzaA==".into(),
            ..Default::default()
        }),
        Op::RoleAdd(pb::AuthRoleAddRequest { name: "r".into() }),
        Op::RoleGrantPermission(pb::AuthRoleGrantPermissionRequest {
            name: "r".into(),
            perm: Some(permission),
        }),
        Op::UserGrantRole(pb::AuthUserGrantRoleRequest { user: "u".into(), role: "r".into() }),
        Op::Alarm(pb::AlarmRequest { action: 1, member_id: 5, alarm: 2 }),
    ]
}

/// Encoded, as it comes from the log or the network. Decoding shares its memory.
fn encoded(message: &impl Message) -> Bytes {
    message.encode_to_vec().into()
}

#[test]
fn nothing_holds_an_entry_after_it_was_applied() {
    let backend = Arc::new(MemoryBackend::new());
    let (mut applier, mvcc, hub, lessor) = Applier::open(backend, ApplyOptions::default()).expect("opens");
    // Nobody ever asks this one for its events.
    let mut stuck = hub.stream(StreamOptions::default());
    let everything = pb::WatchCreateRequest {
        key: "a".into(),
        range_end: "z".into(),
        ..pb::WatchCreateRequest::default()
    };
    let request = encoded(&pb::WatchRequest { request_union: Some(RequestUnion::CreateRequest(everything)) });
    stuck.handle(pb::WatchRequest::decode(request.clone()).expect("decodes"));
    assert!(request.is_unique(), "the watcher holds its request");

    let command = |op| Command { op: Some(op), ..Command::default() };
    let entry =
        encoded(&CommandBatch { commands: ops().into_iter().map(command).collect(), ..Default::default() });
    let batch = CommandBatch::decode(entry.clone()).expect("decodes");
    for reply in applier.apply_next(batch.commands) {
        reply.expect("succeeds");
    }
    assert!(entry.is_unique(), "something holds the entry");
    assert_eq!((lessor.keys(7).len(), mvcc.key_count(), hub.totals().pending_events), (2, 2, 4));
}
