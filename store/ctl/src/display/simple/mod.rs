//! The format for people and for shell scripts: keys and values on lines of their own.

mod auth;
mod cluster;

use balsa_wire::etcd::etcdserverpb as pb;
use balsa_wire::etcd::etcdserverpb::response_op::Response;
use balsa_wire::etcd::mvccpb::KeyValue;

use super::{Answer, text};

pub use auth::interval;
pub use cluster::{hash_cells, health_line, human_size, member_cells, status_cells};

/// The output with keys and values byte for byte, as etcdctl writes them.
pub fn exact(answer: &Answer, hex: bool) -> Vec<u8> {
    match answer {
        Answer::Get { response, value_only } => get(response, hex, *value_only),
        Answer::Put(response) => put(response, hex),
        Answer::Del(response) => del(response, hex),
        Answer::Txn(response) => txn(response, hex),
        Answer::Watch(response) => watch(response, hex),
        other => show(other, hex).into(),
    }
}

/// The output as text; invalid UTF-8 becomes the replacement character.
pub fn show(answer: &Answer, hex: bool) -> String {
    match answer {
        Answer::Get { .. } | Answer::Put(_) | Answer::Del(_) | Answer::Txn(_) | Answer::Watch(_) => {
            text(&exact(answer, hex))
        }
        Answer::LeaseGrant(lease) => format!("lease {:016x} granted with TTL({}s)\n", lease.id, lease.ttl),
        Answer::LeaseRevoke { id, .. } => format!("lease {id:016x} revoked\n"),
        Answer::LeaseTimeToLive { response, keys } => time_to_live(response, *keys),
        Answer::LeaseList(response) => leases(response),
        Answer::LeaseKeepAlive(lease) => {
            format!("lease {:016x} keepalived with TTL({})\n", lease.id, lease.ttl)
        }
        Answer::MemberList(response) => response.members.iter().map(cluster::member).collect(),
        Answer::MemberAdd { name, response } => cluster::member_added(name, response),
        Answer::MemberChange { id, done, response } => cluster::member_changed(*id, done, response),
        Answer::EndpointStatus(statuses) => {
            statuses.iter().map(|status| status_cells(status).join(", ") + "\n").collect()
        }
        Answer::EndpointHealth(healths) => healths.iter().map(health_line).collect(),
        Answer::EndpointHashKv(hashes) => {
            hashes.iter().map(|hash| hash_cells(hash).join(", ") + "\n").collect()
        }
        Answer::Alarms(response) => response.alarms.iter().map(cluster::alarm).collect(),
        Answer::MoveLeader { from, to } => format!("Leadership transferred from {from:x} to {to:x}\n"),
        Answer::Downgrade { action, response } => {
            format!("Downgrade {action} success, cluster version {}\n", response.version)
        }
        Answer::AuthStatus(response) => auth::status(response),
        Answer::RoleGet { role, response } => auth::role(role, response),
        Answer::RoleList(response) => response.roles.iter().map(|role| format!("{role}\n")).collect(),
        Answer::UserGet { user, response } => auth::user(user, response),
        Answer::UserList(response) => response.users.iter().map(|user| format!("{user}\n")).collect(),
        Answer::Done { text, .. } => format!("{text}\n"),
    }
}

fn line(bytes: &[u8], hex: bool) -> Vec<u8> {
    let escaped = |byte: &u8| format!("\\x{byte:02x}").into_bytes();
    let mut line = if hex { bytes.iter().flat_map(escaped).collect() } else { bytes.to_vec() };
    line.push(b'\n');
    line
}

fn pairs<'a>(head: &str, kvs: impl IntoIterator<Item = &'a KeyValue>, hex: bool) -> Vec<u8> {
    let mut out = Vec::from(head);
    for kv in kvs {
        out.extend(line(&kv.key, hex));
        out.extend(line(&kv.value, hex));
    }
    out
}

fn get(response: &pb::RangeResponse, hex: bool, value_only: bool) -> Vec<u8> {
    if value_only {
        response.kvs.iter().flat_map(|kv| line(&kv.value, hex)).collect()
    } else {
        pairs("", &response.kvs, hex)
    }
}

fn put(response: &pb::PutResponse, hex: bool) -> Vec<u8> {
    pairs("OK\n", &response.prev_kv, hex)
}

fn del(response: &pb::DeleteRangeResponse, hex: bool) -> Vec<u8> {
    pairs(&format!("{}\n", response.deleted), &response.prev_kvs, hex)
}

fn txn(response: &pb::TxnResponse, hex: bool) -> Vec<u8> {
    let mut out = Vec::from(if response.succeeded { "SUCCESS\n" } else { "FAILURE\n" });
    for op in &response.responses {
        out.push(b'\n');
        out.extend(match &op.response {
            Some(Response::ResponseRange(response)) => get(response, hex, false),
            Some(Response::ResponsePut(response)) => put(response, hex),
            Some(Response::ResponseDeleteRange(response)) => del(response, hex),
            Some(Response::ResponseTxn(response)) => txn(response, hex),
            None => Vec::new(),
        });
    }
    out
}

fn watch(response: &pb::WatchResponse, hex: bool) -> Vec<u8> {
    let mut out = Vec::new();
    for event in &response.events {
        let head = if event.r#type == 0 { "PUT\n" } else { "DELETE\n" };
        out.extend(pairs(head, event.prev_kv.iter().chain(&event.kv), hex));
    }
    out
}

fn time_to_live(response: &pb::LeaseTimeToLiveResponse, keys: bool) -> String {
    if response.granted_ttl == 0 && response.ttl == -1 {
        return format!("lease {:016x} already expired\n", response.id);
    }
    let mut line = format!(
        "lease {:016x} granted with TTL({}s), remaining({}s)",
        response.id, response.granted_ttl, response.ttl
    );
    if keys {
        let keys: Vec<String> = response.keys.iter().map(|key| text(key)).collect();
        line.push_str(&format!(", attached keys([{}])", keys.join(" ")));
    }
    line + "\n"
}

fn leases(response: &pb::LeaseLeasesResponse) -> String {
    let ids: String = response.leases.iter().map(|lease| format!("{:016x}\n", lease.id)).collect();
    format!("found {} leases\n{ids}", response.leases.len())
}
