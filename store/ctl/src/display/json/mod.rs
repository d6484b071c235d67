//! The format for programs: field names, order and omissions as in stock etcdctl, bytes in base64.

mod cluster;
mod lease;
mod object;

use balsa_wire::etcd::etcdserverpb as pb;
use balsa_wire::etcd::etcdserverpb::response_op::Response;
use balsa_wire::etcd::{authpb, mvccpb};
use base64::Engine;

use self::object::{Object, array};
use super::Answer;

/// `hex` turns the ids of members into hexadecimal words, in lists of members alone (3.6).
pub fn show(answer: &Answer, hex: bool) -> String {
    let object = match answer {
        Answer::Get { response, .. } => get(response),
        Answer::Put(response) => put(response),
        Answer::Del(response) => del(response),
        Answer::Txn(response) => txn(response),
        Answer::Watch(response) => watch(response),
        Answer::LeaseGrant(response) => lease::grant(response),
        Answer::LeaseRevoke { response, .. } => with_header(response.header),
        Answer::LeaseTimeToLive { response, .. } => lease::time_to_live(response),
        Answer::LeaseList(response) => lease::list(response),
        Answer::LeaseKeepAlive(response) => lease::keep_alive(response),
        Answer::MemberList(response) => cluster::members(response, hex),
        Answer::MemberAdd { response, .. } => cluster::added(response),
        Answer::MemberChange { response, .. } => cluster::members(response, false),
        Answer::EndpointStatus(statuses) => return array(statuses.iter().map(cluster::status)) + "\n",
        Answer::EndpointHealth(healths) => return array(healths.iter().map(cluster::health)) + "\n",
        Answer::EndpointHashKv(hashes) => return array(hashes.iter().map(cluster::hash)) + "\n",
        Answer::Alarms(response) => cluster::alarms(response),
        // Stock leaves the header out.
        Answer::MoveLeader { .. } => Object::default(),
        Answer::Downgrade { response, .. } => {
            with_header(response.header).omit_empty("version", response.version.as_str())
        }
        Answer::AuthStatus(response) => with_header(response.header)
            .omit_empty("enabled", response.enabled)
            .omit_empty("authRevision", response.auth_revision),
        Answer::RoleGet { response, .. } => {
            with_header(response.header).objects("perm", response.perm.iter().map(permission))
        }
        Answer::RoleList(response) => {
            with_header(response.header).omit_empty("roles", response.roles.as_slice())
        }
        Answer::UserGet { response, .. } => {
            with_header(response.header).omit_empty("roles", response.roles.as_slice())
        }
        Answer::UserList(response) => {
            with_header(response.header).omit_empty("users", response.users.as_slice())
        }
        Answer::Done { header, .. } => with_header(*header),
    };
    object.finish() + "\n"
}

fn base64(bytes: &[u8]) -> String {
    base64::engine::general_purpose::STANDARD.encode(bytes)
}

fn with_header(header: Option<pb::ResponseHeader>) -> Object {
    Object::default().object("header", header_fields(header))
}

fn header_fields(header: Option<pb::ResponseHeader>) -> Object {
    let header = header.unwrap_or_default();
    Object::default()
        .omit_empty("cluster_id", header.cluster_id)
        .omit_empty("member_id", header.member_id)
        .omit_empty("revision", header.revision)
        .omit_empty("raft_term", header.raft_term)
}

fn key_value(kv: &mvccpb::KeyValue) -> Object {
    Object::default()
        .omit_empty("key", base64(&kv.key))
        .omit_empty("create_revision", kv.create_revision)
        .omit_empty("mod_revision", kv.mod_revision)
        .omit_empty("version", kv.version)
        .omit_empty("value", base64(&kv.value))
        .omit_empty("lease", kv.lease)
}

fn get(response: &pb::RangeResponse) -> Object {
    with_header(response.header)
        .objects("kvs", response.kvs.iter().map(key_value))
        .omit_empty("more", response.more)
        .omit_empty("count", response.count)
}

fn put(response: &pb::PutResponse) -> Object {
    with_header(response.header).object("prev_kv", response.prev_kv.as_ref().map(key_value))
}

fn del(response: &pb::DeleteRangeResponse) -> Object {
    with_header(response.header)
        .omit_empty("deleted", response.deleted)
        .objects("prev_kvs", response.prev_kvs.iter().map(key_value))
}

fn txn(response: &pb::TxnResponse) -> Object {
    with_header(response.header)
        .omit_empty("succeeded", response.succeeded)
        .objects("responses", response.responses.iter().map(operation))
}

fn operation(op: &pb::ResponseOp) -> Object {
    let (name, response) = match &op.response {
        Some(Response::ResponseRange(response)) => ("response_range", get(response)),
        Some(Response::ResponsePut(response)) => ("response_put", put(response)),
        Some(Response::ResponseDeleteRange(response)) => ("response_delete_range", del(response)),
        Some(Response::ResponseTxn(response)) => ("response_txn", txn(response)),
        None => return Object::default().encoded("Response", "null"),
    };
    Object::default().object("Response", Object::default().object(name, response))
}

fn watch(response: &pb::WatchResponse) -> Object {
    Object::default()
        .object("Header", header_fields(response.header))
        .encoded("Events", &array(response.events.iter().map(event)))
        .field("CompactRevision", response.compact_revision)
        .field("Canceled", response.canceled)
        .field("Created", response.created)
}

fn event(event: &mvccpb::Event) -> Object {
    Object::default()
        .omit_empty("type", event.r#type)
        .object("kv", event.kv.as_ref().map(key_value))
        .object("prev_kv", event.prev_kv.as_ref().map(key_value))
}

fn permission(permission: &authpb::Permission) -> Object {
    Object::default()
        .omit_empty("permType", permission.perm_type)
        .omit_empty("key", base64(&permission.key))
        .omit_empty("range_end", base64(&permission.range_end))
}
